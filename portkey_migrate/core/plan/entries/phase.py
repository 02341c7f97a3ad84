"""The model of the file of a phase, `phases/N-name.yaml`."""

from typing import Annotated, Any, Literal

from pydantic import BeforeValidator, Field

from portkey_migrate.core.plan.entries.values import (
    ANY_CASE,
    Choice,
    Commands,
    Done,
    Duration,
    Entry,
    Name,
    NamespacedName,
    Needs,
    NodeName,
    RemovedItem,
    Text,
    matches,
)

CopiedName = Annotated[str, matches(r"[A-Z][\w.-]+(/[a-z0-9-]*)?/[\w.:-]+", "should be KIND/NAMESPACE/NAME, or KIND/NAME")]


def _as_row(value: Any) -> Any:
    if isinstance(value, RemovedItem):
        return []
    return value if isinstance(value, list) else [value]


class DestinationEntry(Entry):
    """The local volumes of an app, and the machine that they go to."""

    app: Name
    to: NodeName
    cluster: Annotated[Literal["k3s", "talos"], ANY_CASE] = Field(description="The cluster that has the app and both nodes.")
    claims: list[NamespacedName] = Field(default_factory=list, description="Default: all local volumes of the app.")


class ItemEntry(Entry):
    """One item of `do`: an app, a node, a task, or a subject of another kind. The loader checks which keys can be combined."""

    app: str | None = None
    node: str | None = None
    task: Name | None = None
    to: Choice | None = Field(None, description="The state to reach. Default: `committed` for an app, `joined` for a node.")
    ask: Text | None = Field(None, description="Makes the task a question that the operator has to confirm.")
    run: Commands | None = Field(None, description="Your own command as a list of words, or a list of such commands.")
    done: Done | None = Field(None, description="When the task is done: the name of a check, or a command that exits with 0 then.")
    timeout: Duration | None = Field(None, description="Limit for the commands in `run`, and again for `done` after them. Default: 10m.")
    undo: Commands | None = Field(None, description="Command for a rollback. Without it, a rollback leaves in place what `run` has installed.")
    component: Name | None = Field(None, description="The task is part of the plan only if `components` in migration.yaml carries this one.")
    overrides: dict[str, Any] | None = Field(None, description="Values for the `helm upgrade` in `run`, by path. `null` removes the K3s value.")
    copies: list[CopiedName] | None = Field(None, description="Makes the task copy these K3s objects: KIND/NAMESPACE/NAME, or KIND/NAME.")
    volumes: DestinationEntry | None = Field(None, description="Makes the task move the local volumes of an app to another node of its cluster.")
    needs: Needs = Field(default_factory=dict)


Row = Annotated[list[ItemEntry], BeforeValidator(_as_row, json_schema_input_type=ItemEntry | list[ItemEntry])]


class PhaseFile(Entry):
    """`phases/N-name.yaml`. Items run from top to bottom. Items of an inner list run at the same time."""

    goal: Text
    needs: Needs = Field(default_factory=dict)
    do: Annotated[list[Row], Field(min_length=1)]
    done_when: list[Choice] = Field(default_factory=list, description="Checks that must succeed at the end of the phase.")
    soak: Duration = 0.0
    accept: dict[str, Text] = Field(
        default_factory=dict, description="Accepted warnings of `migrate lint`. The value says why, by whom and until when."
    )
