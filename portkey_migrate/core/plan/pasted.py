"""Undoes what a web page, a chat or a mail adds to YAML that is copied from it. Each value keeps its line and column."""

import re

import yaml

#: An indented fence can be a part of a text.
_FENCE = re.compile(r"^(?:`{3,}|~{3,})[^\S\n]*\w*[^\S\n]*$", re.MULTILINE)
#: No-break spaces, and those of other widths. A plain space before `#3` would turn the rest of a text into a comment.
_OTHER_SPACE = re.compile(r"[\u00a0\u2000-\u200a\u202f\u205f\u3000](?!#\d)")
_INDENTATION = re.compile(r"\n\s+")


def as_yaml(text: str) -> str:
    """The text without fences of Markdown, and with plain spaces between its values. Inside a value, such as a file's name, each space stays."""
    text = _FENCE.sub("", text)
    plain = _with_plain_spaces(text)
    if plain == text:
        return text
    values = _places_of_values(plain)
    if values is None:
        return plain if _places_of_values(text) is None else text
    characters = list(plain)
    for value in values:
        characters[value] = _INDENTATION.sub(lambda match: _with_plain_spaces(match[0]), text[value])
    return "".join(characters)


def _with_plain_spaces(text: str) -> str:
    return _OTHER_SPACE.sub(" ", text)


def _places_of_values(text: str) -> list[slice] | None:
    """Where each key and each single value stands. None: the text is no YAML."""
    try:
        scalars = [event for event in yaml.parse(text, yaml.SafeLoader) if isinstance(event, yaml.ScalarEvent)]
    except yaml.YAMLError:
        return None
    return [slice(scalar.start_mark.index, scalar.end_mark.index) for scalar in scalars if scalar.start_mark and scalar.end_mark]
