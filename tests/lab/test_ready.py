"""A push is ready only if its URL works, with Debian's Django. unit.serving has the timing."""

import flock
from app_lab import AppTest, Files

SITE = """import os, sys
from django.conf import settings
from django.core.management import execute_from_command_line
from django.http import HttpResponse
from django.urls import path
settings.configure(ROOT_URLCONF=__name__, SECRET_KEY="test", {settings}, MIDDLEWARE=[
    "django.middleware.security.SecurityMiddleware", "django.middleware.common.CommonMiddleware"])
urlpatterns = [path("", lambda request: HttpResponse("page", status={status},
                                                   headers={{"Location": "/login"}})),
               path("login", lambda request: HttpResponse("login", status={login}))]
execute_from_command_line(["shop", "runserver", "--noreload", "0:" + os.environ["PORT"]])
"""
DOMAIN = "apiVersion: covey.dev/v1\nkind: Settings\nspec: {routes: {shop: {hosts: [%s]}}}\n"
HOSTS = 'ALLOWED_HOSTS=["shop.local"]'
REDIRECT = HOSTS + ", SECURE_SSL_REDIRECT=True"
TRUSTING = REDIRECT + ', SECURE_PROXY_SSL_HEADER=("HTTP_X_FORWARDED_PROTO", "https")'


def site(settings: str, status: int = 200, login: int = 200) -> Files:
    return {"Procfile": "web: /usr/bin/python3 serve\n",
            "serve": SITE.format(settings=settings, status=status, login=login)}


class Ready(AppTest):
    def move_to(self, host: str) -> str:
        self.pull()
        self.flock.write({"apps/shop/settings.yaml": DOMAIN % host})
        return self.flock.git("push", "covey@pi1:flock.git", "main", check=False).stderr

    def test_1_the_first_push_must_allow_its_host(self) -> None:
        said = self.push("shop", site('ALLOWED_HOSTS=["shop.example"]'), succeeds=False)
        self.assertRegex(said, "https://shop.local/ with status 400.*ALLOWED_HOSTS")
        self.assertIn("is at https://shop.local/", self.push("shop", site(TRUSTING)))
        self.expect("shop", "/", "page")

    def test_2_a_redirect_loop_and_a_server_error_fail(self) -> None:
        self.assertIn("to itself", self.push("shop", site(REDIRECT), succeeds=False))
        self.assertIn("with status 500", self.push("shop", site(HOSTS, 500), succeeds=False))
        self.assertIn("with a redirect, and its target with status 500",
                      self.push("shop", site(HOSTS, 302, login=500), succeeds=False))
        self.expect("shop", "/", "page")
        self.push("shop", site(HOSTS, 302))

    def test_3_an_api_may_ask_for_a_password(self) -> None:
        self.push("shop", site('ALLOWED_HOSTS=["shop.local", "store.local"]', 401))

    def test_4_a_new_domain_must_be_allowed(self) -> None:
        self.assertIn("https://stoer.local/ with status 400", self.move_to("stoer.local"))
        self.expect("shop", "/", "page")
        self.assertNotIn("status 400", self.move_to("store.local"))
        self.expect("store", "/", "page")


if __name__ == "__main__":
    flock.main()
