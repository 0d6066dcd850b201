"""The sources of a Compose file's variables, where test_compose_random.py cannot compare them:
test_compose_variables.py PATH-OF-test_plan_compose."""

import sys
import unittest

import test_compose
from test_compose import SEALED, Case, ask, list_mounts, read_variables
from test_compose_keys import one


class Sources(Case):
    def test_a_file_in_the_format_raw(self):
        keys = "env_file: [{path: a.env, format: raw}]"
        spec = self.plan_one(keys, {"a.env": '# c\nA="x" # $y\n  B= z \nC\nD\n'},
                             variables={"C": "1"})
        self.assertEqual(read_variables(spec), {"A": '"x" # $y', "B": " z ", "C": "1"})
        self.assertIn("source.without=env_file.format", self.refuse(one(keys)))
        self.assertIn("expected raw", self.refuse(one(keys.replace("raw", "ini")), {"a.env": ""}))

    def test_what_docker_changes_in_a_value_is_said(self):
        spec = self.plan_one("environment: {PIN: 0123, ON: True}\n    env_file: a.env\n"
                             "    command: make && serve", {"a.env": "P=pa$word"})
        self.assertEqual((read_variables(spec), spec["args"]),
                         ({"P": "pa", "PIN": "83", "ON": "true"}, ["make"]))
        self.assertEqual(self.answer["notes"].count("warning: "), 3)
        self.assertNotIn("word", self.answer["notes"])

    def test_a_required_variable_of_an_env_file(self):
        self.assertIn("a.env:2: the value of B requires",
                      self.refuse(one("env_file: a.env"), {"a.env": "A=1\nB=${U:?}"}))

    def test_what_chooses_files_or_names_the_project_is_not_sealed(self):
        self.plan("name: $N\n" + one("container_name: $COMPOSE_PROJECT_NAME"),
                  {".env": "COMPOSE_FILE=compose.yaml;b.yaml\nN=n", "b.yaml": "services: {}"},
                  source="{}")
        self.assertEqual(set(self.answer["clear"]), {"COMPOSE_FILE", "N"})
        self.assertIn("set COMPOSE_FILE=", self.refuse(one(""), variables={"COMPOSE_FILE": SEALED}))

    def test_a_sealed_variable_is_split_unless_it_has_quotes(self):
        spec = self.plan_one("command: go $P \"$P\"\n    entrypoint: [$P]", variables={"P": SEALED})
        self.assertEqual([word.split()[0] for word in spec["command"] + spec["args"]],
                         ["(variable", "go", "(words", "(variable"])
        old = self.answer["manifest"].replace("(words", "(variable")
        spec = self.plan_one("command: $P", variables={"P": SEALED}, previous=old)
        self.assertEqual(spec["args"], ["(variable COVEY_WORD_0)"])

    def test_a_mounted_env_file_keeps_each_value(self):
        spec = self.plan_one("volumes: ['./.env:/e']",
                             variables={"A": "$1", "B": "Ann's \"$1\"", "C": SEALED})
        self.assertEqual((spec["files"][0]["content"], spec["files"][0]["quoteSecrets"]),
                         (f"A='$1'\nB=\"Ann's \\\"\\$1\\\"\"\nC='{SEALED}'\n", True))

    def test_a_build_that_lacks_the_pushed_env_file_is_named(self):
        files = {".env": "P=1", "Dockerfile": "FROM x\nCOPY . ."}
        for more, is_named in ({}, True), ({".dockerignore": "a\n.env\n"}, False):
            self.plan("services: {a: {build: ., ports: [$P]}}", files | more)
            self.assertEqual("the build of a does not get .env" in self.answer["notes"], is_named)


class Earlier(Case):
    """An app that Covey 0.7 has deployed keeps its values, push after push."""

    COMPOSE = "include: [b/compose.yaml]\n" + one(
        "environment: {PIN: 0123, N: '${COMPOSE_PROJECT_NAME:-none}', K: }\n    env_file: a.env\n"
        "    command: a && b")
    FILES = {"a.env": "P=pa$word\nK=1", "b/.env": "D=new", "c.yaml": "services: {c: {image: x}}",
             "b/compose.yaml": "services: {b: {image: x, volumes: ['./${D:-old}:/d']}}"}

    def test_it_keeps_them_until_the_lines_are_changed(self):
        previous = ask({"compose.yaml": one("")})["manifest"].replace("# The owner's", "# No")
        for _ in range(2):
            specs = self.plan(self.COMPOSE, self.FILES, previous=previous, source="{}",
                              variables={"COMPOSE_FILE": "c.yaml"})
            self.assertEqual(
                (read_variables(specs["a"]), specs["a"]["args"], list_mounts(specs["b"])[0][1]),
                ({"P": "pa$word", "K": "1", "PIN": "0123", "N": "none"}, ["a", "&&", "b"], "b/old"))
            self.assertEqual(self.answer["notes"].count("as in Covey 0.7"), 7)
            previous = self.answer["manifest"]
        self.plan_one("", previous=previous)
        spec = self.plan_one("environment: {PIN: 0123}", previous=self.answer["manifest"])
        self.assertEqual(read_variables(spec), {"PIN": "83"})


if __name__ == "__main__":
    test_compose.PROGRAM = sys.argv.pop(1)
    unittest.main()
