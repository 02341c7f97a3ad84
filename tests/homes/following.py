"""An owner who knows only what is printed, and pastes the lines of a remedy where it says."""

import json
import re
import shlex
from copy import deepcopy

import yaml

from tests.homes.remedies import pods_of

_COMMAND = re.compile(r"(?:^|: )((?:kubectl|migrate) .*)")
_BELOW_AN_APP = re.compile(r"below `([\w-]+):` in phases/apps\.yaml: (.*)")
_BELOW_A_KEY = re.compile(r"# below `([\w-]+):`")
_SELECTOR = re.compile(r"replace the name in (.*) with:\n(nodeSelector: .*)")


def follow(home, remedy):
    """Follows the first alternative that has lines to paste. Returns whether there is one. `remedy`: as JSON has it."""
    alternatives = re.split(r"\n(?=or )", re.sub(r" \\\n *", " ", remedy))
    return any(_follow_one(home, alternative) for alternative in alternatives)


def _follow_one(home, text):
    commands = [shlex.split(found[1]) for line in text.splitlines() if (found := _COMMAND.search(line))]
    commands = [command for command in commands if "describe" not in command]  # it only shows what the owner would have to mend
    for command in (command for command in commands if command[0] == "kubectl"):
        _kubectl(home, command[1:])
    text = text.partition("\nthen: ")[0]
    if found := _BELOW_AN_APP.search(text):
        _insert(home, "apps", f"  {found[1]}:", [f"    {found[2]}"])
    elif found := _SELECTOR.search(text):
        _set_selector(home, found[1], yaml.safe_load(found[2]))
    elif found := re.search(r"(.*)phases/migration\.yaml:\n((?:.+\n?)+)", text):
        _add_to_the_plan(home, found[1], found[2].splitlines())
    for command in (command for command in commands if command[0] == "migrate"):  # these read what the other lines have changed
        _migrate(home, command[1:])
    return bool(commands or found)


def _migrate(home, words):
    if words[0] == "preflight":  # it shows the remedy
        assert follow(home, next(check["fix"] for check in home.preflight(*words[1:]) if check["verdict"] == "block"))
        return
    printed = home.migrate(*words)
    assert printed.code == 0, printed.text
    home.decide()


def _kubectl(home, words):
    match words[2:]:
        case ["taint", "node", *rest]:
            removed = [word for word in rest if word.endswith("-")]
            for spec in (_node(home, name)["spec"] for name in rest if name not in removed):
                spec["taints"] = [taint for taint in spec["taints"] if f"{taint['key']}:{taint['effect']}-" not in removed]
        case ["uncordon", *names]:
            for name in names:
                del _node(home, name)["spec"]["unschedulable"]
        case ["label", "node", name, label]:
            _node(home, name)["metadata"]["labels"].update([label.split("=")])
        case ["-n", namespace, "delete", pod]:
            del home.k3s.objects["Pod", namespace, pod.removeprefix("pod/")]
        case ["-n", namespace, "patch", kind, name, "--type=merge", "-p", patch]:
            home.k3s.put(merge_patch(home.k3s.objects[kind.capitalize(), namespace, name], json.loads(patch)))
        case _:
            raise AssertionError(f"this command is no remedy: kubectl {shlex.join(words)}")


def merge_patch(old, patch):
    if not isinstance(patch, dict):
        return patch
    changed = {**old, **{key: merge_patch(old.get(key, {}), value) for key, value in patch.items()}}
    return {key: value for key, value in changed.items() if value is not None}


def _node(home, name):
    return home.k3s.objects["Node", "", name]


def _set_selector(home, workloads, selector):
    for key, found in [*home.k3s.objects.items()]:
        if f"{key.kind} {key.name}" in re.split(r", | and ", workloads):
            changed = deepcopy(found)
            pods_of(changed).update(selector)
            home.k3s.put(changed)


def _add_to_the_plan(home, advice, lines):
    if "below `accept-losses:`" in advice:
        _insert(home, "migration", "accept-losses:", lines)
        return
    key = None
    for line in lines:
        if found := _BELOW_A_KEY.match(line):
            key = f"{found[1]}:" if found[1] == "leave-behind" else f"  {found[1]}:"
        elif key is None:
            file = home.folder / "phases/migration.yaml"
            file.write_text(f"{file.read_text()}{line}\n")
        else:
            _insert(home, "migration", key, [line])
            key = line if line.endswith(":") else key


def _insert(home, name, key, lines):
    file = home.folder / f"phases/{name}.yaml"
    text, places = re.subn(rf"(?m)^{re.escape(key)}.*\n", lambda found: found[0] + "".join(f"{line}\n" for line in lines), file.read_text())
    assert places == 1, f"phases/{name}.yaml has `{key}` {places} times"
    file.write_text(text)
