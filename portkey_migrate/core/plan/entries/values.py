"""The types of values that several files of a plan have, and the base class of their entries."""

import re
from typing import Annotated, Any

from pydantic import AfterValidator, BaseModel, BeforeValidator, ConfigDict, Field

from portkey_migrate.core.plan import times
from portkey_migrate.core.plan.document import Undecided

NAME = r"^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$"


def matches(pattern: str, what: str) -> AfterValidator:
    shape = re.compile(pattern)

    def check(text: str) -> str:
        if not shape.fullmatch(text):  # not `match`: `$` also matches before a line break at the end
            raise ValueError(what)
        return text

    return AfterValidator(check)


class RemovedItem:
    """Replaces an invalid item of a list, so that the other items keep their index."""


def _kebab(name: str) -> str:
    return name.rstrip("_").replace("_", "-")


#: For a choice among words of `migrate`, which are all in lower case.
ANY_CASE = BeforeValidator(lambda value: value.lower() if isinstance(value, str) else value)
Choice = Annotated[str, ANY_CASE]  # the loader knows the words
Name = Annotated[
    str,
    matches(NAME, "should be a Kubernetes name (lower-case letters, digits and dashes)"),
    Field(json_schema_extra={"pattern": NAME}),
]
# Stripped, because the text of a YAML block ends with a line break.
Text = Annotated[str, matches(r"(?s).*\S.*", "should not be empty"), AfterValidator(str.strip), Field(json_schema_extra={"pattern": r"\S"})]
Duration = Annotated[
    float,
    BeforeValidator(times.seconds, json_schema_input_type=Annotated[str, Field(pattern=times.DURATION_PATTERN, examples=["3m", "1h30m", "7d"])]),
]
OutageWindow = Annotated[
    Any,
    BeforeValidator(times.parse_window, json_schema_input_type=Annotated[str, Field(pattern=times.WINDOW_PATTERN, examples=["Sat 14:00-18:00"])]),
]
_COMMAND = "should be a list of words such as [helm, version]; no shell reads it"


def _words(value: Any) -> list[str]:
    if not isinstance(value, list) or not value:
        raise ValueError(_COMMAND)
    for word in value:
        if not isinstance(word, (str, Undecided)):
            raise ValueError(f"each word should be text; quote {word!r}" if isinstance(word, int | float) else _COMMAND)  # noqa: TRY004  as in times.py
    return [word if isinstance(word, str) else "" for word in value]


def _commands(value: Any) -> list[Any]:
    several = isinstance(value, list) and bool(value) and all(isinstance(one, list) for one in value)
    return [_words(one) for one in value] if several else _words(value)


Commands = Annotated[
    Any,
    BeforeValidator(_commands, json_schema_input_type=Annotated[list[str] | list[Annotated[list[str], Field(min_length=1)]], Field(min_length=1)]),
]
Done = Annotated[
    Any,
    BeforeValidator(
        lambda value: value.lower() if isinstance(value, str) else _words(value),
        json_schema_input_type=str | Annotated[list[str], Field(min_length=1)],
    ),
]
Needs = dict[str, Choice]  # the loader checks the names, when it has read all files
PATH_RULE = "should be a path that begins with /"
NodeName = Annotated[str, matches(r"[a-z0-9]([-.a-z0-9]*[a-z0-9])?", "should be the name of a node (lower-case letters, digits, dashes and dots)")]
NamespacedName = Annotated[str, matches(r"[a-z0-9-]+/[a-z0-9.-]+", "should be NAMESPACE/NAME")]
_OBJECT = r"[A-Za-z][A-Za-z0-9.-]*/([a-z0-9-]+/)?[^/\s]+"
ObjectName = Annotated[str, matches(_OBJECT, "should be KIND/NAMESPACE/NAME, or KIND/NAME for an object without a namespace")]
FolderOrObject = Annotated[str, matches(rf"/\S*|{_OBJECT}", f"{PATH_RULE}, or an object as KIND/NAMESPACE/NAME")]
NfsFolder = Annotated[str, matches(r"\S+:/.*", "should be SERVER:/PATH")]


class Entry(BaseModel):
    """The base class: keys in kebab-case, no unknown keys, no conversion between types (`outage: 3` is neither a text nor a duration)."""

    model_config = ConfigDict(extra="forbid", frozen=True, strict=True, alias_generator=_kebab)

    @classmethod
    def keys(cls) -> dict[str, Any]:
        """The type of each key's value."""
        return {str(field.alias): field.annotation for field in cls.model_fields.values()}
