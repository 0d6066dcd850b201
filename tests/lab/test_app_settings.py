"""An owner's settings of a pushed app, and what its push says. unit.agentctl_settings has the
cases that need no cluster."""

import flock
from app_lab import AppTest, server
from flock import eventually

WEB = "web: MODE=$(cat ~/mode) python3 serve\n"
MANIFEST, SETTINGS = "apps/shop/shop.yaml", "apps/shop/settings.yaml"


class Settings(AppTest):
    def read(self, path: str) -> str:
        self.pull()
        return (self.flock.desired / path).read_text()

    def test_1_settings_take_effect_and_freeze_nothing(self) -> None:
        said = self.push("shop", {"Procfile": WEB, **server("v1")})
        self.assertRegex(said, r"(?s)no files yet.*with a copy.*is off, shop runs on another Pi")
        self.assertNotIn("removed app", said)
        self.flock.apply({SETTINGS: self.read(SETTINGS).replace(
            "# hosts: [my-shop.local, shop.local]", "hosts: [store.local] # mine")})
        self.expect("store", "/A", "v1 None")
        self.config("shop", "set", "A=1")
        self.flock.must(self.pi1, "rebuild", "shop")
        settings = self.read(SETTINGS)
        self.assertRegex(settings, "(?s)name: A.*revision.*# mine")

        said = self.push("shop", {"Procfile": WEB + "release: echo new > ~/mode\n"})
        self.assertRegex(said, r"(?s)data of shop is on (pi\d).*for a reboot of \1; after.*"
                               r"is at https://store.local/")
        self.expect("store", "/MODE", "v1 new")
        self.assertEqual(self.read(SETTINGS), settings)

    def test_2_the_push_names_the_copy(self) -> None:
        said = self.push("shop", server("v2"))
        self.assertRegex(said, r"data of shop is on (pi\d); its last copy is on (?!\1)pi\d")

    def test_3_an_own_manifest_is_generated_again(self) -> None:
        own = self.read(MANIFEST).partition("\n")[2].replace("shop.local", "own.local")
        self.flock.apply({MANIFEST: own, SETTINGS: None})
        procfile = {"Procfile": WEB + "release: echo newer > ~/mode\n"}
        self.assertIn("release step would not run", self.push("shop", procfile, succeeds=False))
        self.assertEqual(self.read(MANIFEST), own)
        self.generate_again("shop", "routes: {shop: {hosts: [own.local]}}")
        self.expect("own", "/MODE", "v2 newer")

    def test_4_a_new_app_meets_the_data_of_a_removed_one(self) -> None:
        self.pull()
        self.flock.git("rm", "-rq", "apps/shop")
        self.flock.apply({})
        eventually(lambda: not self.pi1.instances("shop"), "it still runs")
        self.assertIn("a removed app named shop has left its data on pi",
                      self.push("shop", {"Procfile": WEB}))
        self.expect("shop", "/MODE", "v2 newer")

    def test_carriage_returns_in_the_file_and_in_a_value(self) -> None:
        path = "apps/mac/settings.yaml"
        self.push("mac", {"Procfile": WEB, **server("v1")})
        self.flock.apply({path: ("# mine\n" + self.read(path)).replace("\n", "\r")})
        said = self.config("mac", "set", "A=1", "B=2\r").stderr
        self.expect("mac", "/A", "v1 1")
        self.assertRegex(self.read(path), r'(?s)# mine\n.*name: B, value: "2\\')
        self.assertIn("B ends with a carriage return", said)
        self.assertNotIn("A ends", said)


if __name__ == "__main__":
    flock.main()
