"""Lists what a release offers to scripts and plans. It is imported with the code of that release, and with today's."""

import json

import click

from portkey_migrate.commands.cli.root import root
from portkey_migrate.core.plan import jsonschema


def command_lines(command=root, words="migrate"):
    """Each command, with each of its options and each of their choices."""
    context = click.Context(command)
    yield words
    for parameter in command.params:
        for option in parameter.opts if isinstance(parameter, click.Option) else ():
            yield f"{words} {option}{'' if parameter.is_flag else ' VALUE'}"
            yield from (f"{words} {option} {choice}" for choice in getattr(parameter.type, "choices", ()))
    for name in command.list_commands(context) if isinstance(command, click.Group) else ():
        yield from command_lines(command.get_command(context, name), f"{words} {name}")


def plan_keys():
    """Each key of the plan's files, and each value that a key lists."""
    schema = jsonschema.schema()
    return {key for file in jsonschema.FILES for key in _schema_keys(schema["$defs"][file], schema["$defs"], file)}


def _schema_keys(part, definitions, path):
    if "$ref" in part:
        yield from _schema_keys(definitions[part["$ref"].rpartition("/")[2]], definitions, path)
    for alternative in part.get("anyOf", ()):
        yield from _schema_keys(alternative, definitions, path)
    for key, value in part.get("properties", {}).items():
        yield f"{path}.{key}"
        yield from _schema_keys(value, definitions, f"{path}.{key}")
    for element in (part.get("items"), part.get("additionalProperties"), *part.get("patternProperties", {}).values()):
        if isinstance(element, dict):
            yield from _schema_keys(element, definitions, f"{path}[]")
    yield from (f"{path}: {value}" for value in part.get("enum", [part["const"]] if "const" in part else []))


def output_keys(stdout, stderr):
    """The keys of a command's `-o json`, and of its `--events jsonl`."""
    document = json.loads(stdout)
    events = [json.loads(line) for line in stderr.splitlines() if line.startswith("{")]
    return {*_keys(document, document["kind"]), *(key for event in events for key in _keys(event, f"event {event['event']}"))}


def _keys(value, path):
    if isinstance(value, list):
        for element in value:
            yield from _keys(element, f"{path}[]")
    elif isinstance(value, dict) and not path.endswith(".addresses"):  # the keys of `addresses` are names of images
        for key, inner in value.items():
            yield f"{path}.{key}"
            yield from _keys(inner, f"{path}.{key}")
