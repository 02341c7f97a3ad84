"""Follows a page that `migrate talos` or `migrate git` writes, as its owner would: the commands are read from it, and run in a shell."""

import re
import subprocess

import yaml


def follow(folder, environment, *headings, blanks=None):
    """Runs the commands below these headings, after those that come before any. `blanks`: what the owner types in place of some words."""
    sections = dict(re.findall(r"(?ms)^##+ (.+?)\n(.*?)(?=^##|\Z)", (folder / "README.md").read_text()))
    script = "".join(block for heading in ("Before any command", *headings) for block in re.findall(r"(?s)```sh\n(.*?)```", sections[heading]))
    for blank, value in (blanks or {}).items():
        assert blank in script
        script = script.replace(blank, value)
    script = script.replace(" &&\n", "\n")  # the shell would not stop at a failure before `&&`
    ran = subprocess.run(["sh", "-euc", script], cwd=folder, env=environment, capture_output=True, text=True, check=False)
    assert ran.returncode == 0, ran.stderr
    return ran.stdout + ran.stderr


def by_name(configuration):
    """The documents of a machine configuration. Their order means nothing to Talos."""
    return {(document.get("kind"), document.get("name")): document for document in yaml.safe_load_all(configuration)}
