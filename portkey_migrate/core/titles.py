"""The titles of steps, which say what a step means to an operator. Those below belong to steps in several files."""

from typing import NamedTuple


class Title(NamedTuple):
    """The title of a step. Steps that follow each other and have the same one share a line of the progress and of `migrate plan`."""

    text: str = ""  # "": the step has no line, and counts for the line around it. `{side}` stands for its cluster
    undo: str = ""  # the same for its undo
    quotes: bool = False  # its result is worth reading, for example how much was copied
    only_the_end: bool = False  # of the result: a later pass names the size of the whole volume first, and then what it has sent


COPIES_SETTINGS = Title("Copy the platform settings", undo="Delete the copies")
CREATES_OBJECTS = Title("Create its objects on Talos", undo="Delete its objects on Talos")
DEPLOYS_FROM_GIT = Title("Deploy Talos from Git", undo="Stop syncing the directory")
PREPARES_THE_VM = Title("Prepare the VM for Talos", undo="Restore the VM's settings")
STARTS_RELAYS = Title("Start the relays", undo="Remove the relays")
SWITCHES_USERS = Title("Switch users to Talos", undo="Switch users to K3s")
