"""The schematics beside a plan, and the IDs that the Image Factory gives them (facts/talos#schematics)."""

import hashlib
import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from portkey_migrate.core.model import Node, Plan, value_at
from portkey_migrate.core.text import listed, shell_word
from portkey_migrate.systems.talos.documents import SCHEMATIC, Document, documents_in
from portkey_migrate.systems.talos.factory import FACTORY, Build

#: For the PCs of a home that also has VMs. With the guest agent of those, a PC would not complete its start.
FOR_PCS = "talos/schematic-pc.yaml"
FOR_NVIDIA = "talos/schematic-nvidia.yaml"
NVIDIA_PATCH = "talos/nvidia.yaml"
_FILES = "talos/schematic*.yaml"
_ARGUMENTS = "customization.extraKernelArgs"
_EXTENSIONS = "customization.systemExtensions.officialExtensions"
#: Text that the Factory's YAML library writes without quotes.
_PLAIN = re.compile(r"(?!(y|n|yes|no|on|off|true|false|null)$)-?[a-z][\w./=,+-]*", re.ASCII | re.IGNORECASE)


class Schematic(NamedTuple):
    """The parts of a schematic for which the ID can be computed."""

    extensions: Sequence[str] = ()
    overlay_image: str = ""
    overlay_name: str = ""
    kernel_arguments: Sequence[str] = ()

    @classmethod
    def of(cls, document: Document) -> Schematic:
        return cls(
            extensions=_texts(value_at(document, _EXTENSIONS)),
            overlay_image=str(value_at(document, "overlay.image") or ""),
            overlay_name=str(value_at(document, "overlay.name") or ""),
            kernel_arguments=_texts(value_at(document, _ARGUMENTS)),
        )

    @property
    def id(self) -> str:
        """The Factory writes a schematic again in this form, and hashes that. It keeps the order of each list."""
        lines = ["overlay:", f"    image: {self.overlay_image}", f"    name: {self.overlay_name}"] if self.overlay_name else []
        lines.append("customization:" if self.extensions or self.kernel_arguments else "customization: {}")
        if self.kernel_arguments:
            lines += ["    extraKernelArgs:", *(f"        - {argument}" for argument in self.kernel_arguments)]
        if self.extensions:
            lines += ["    systemExtensions:", "        officialExtensions:", *(f"            - {name}" for name in self.extensions)]
        return hashlib.sha256("".join(f"{line}\n" for line in lines).encode()).hexdigest()


def _texts(values: object) -> list[str]:
    return [*map(str, values)] if isinstance(values, list) else []


def id_of(document: Document) -> str:
    """The ID of a schematic; "" if it has further settings, so that only the Factory can tell."""
    schematic = Schematic.of(document)
    parts = {
        _EXTENSIONS: schematic.extensions,
        _ARGUMENTS: schematic.kernel_arguments,
        "overlay.image": schematic.overlay_image,
        "overlay.name": schematic.overlay_name,
    }
    is_complete = all(parts.get(path) == setting for path, setting in _settings(document) if setting)
    overlay = [schematic.overlay_image, schematic.overlay_name] if document.get("overlay") else []
    is_plain = all(map(_PLAIN.fullmatch, (*schematic.extensions, *schematic.kernel_arguments, *overlay)))
    return schematic.id if is_complete and is_plain else ""


def _settings(part: Document, prefix: str = "") -> Iterator[tuple[str, object]]:
    """The values by their paths. In a file that was edited, a key need not be text."""
    for key, setting in part.items():
        yield from _settings(setting, f"{prefix}{key}.") if isinstance(setting, dict) else [(f"{prefix}{key}", setting)]


def file_of_board(overlay: str) -> str:
    return f"talos/schematic-{overlay}.yaml"


def upload_lines(files: Sequence[str]) -> list[str]:
    """One command for the folder of the plan, after which the Factory knows these schematics."""
    if list(files) == [SCHEMATIC]:
        return [_upload(SCHEMATIC)]
    return [f"for file in {_FILES}; do", f"""  curl --data-binary "@$file" https://{FACTORY}/schematics""", "done"] if files else []


def _upload(file: str) -> str:
    return f"curl --data-binary {shell_word(f'@{file}')} https://{FACTORY}/schematics"


def upload_of(plan: Plan, installer: str) -> str:
    """The command after which the Factory has an installer; "" if no schematic beside the plan has its ID."""
    return next((_upload(file) for file, document in _schematics(plan).items() if id_of(document) == _id_in(installer)), "")


def lacks_extension(plan: Plan, installer: str, extension: str) -> bool:
    """Whether a schematic beside the plan shows that the installer is built without this system extension."""
    built_from = (document for document in _schematics(plan).values() if id_of(document) == _id_in(installer))
    return any(extension not in Schematic.of(document).extensions for document in built_from)


def overlays_by_id(plan: Plan) -> dict[str, str]:
    """The overlay of each schematic beside the plan; "" if it has none."""
    return {id_of(document): Schematic.of(document).overlay_name for document in _schematics(plan).values()}


def edited_schematics(plan: Plan) -> Iterator[tuple[str, str]]:
    """Each file whose machines have an installer that was built from something else, with a message."""
    schematics = _schematics(plan)
    known = {None, *map(id_of, schematics.values())}
    others = [node for node in plan.nodes.values() if not node.config and _id_in(node.machine.installer) not in known]
    for file, document in schematics.items():
        new_id = id_of(document)
        nodes = [node for node in others if _file_of(node, has_file_for_pcs=FOR_PCS in schematics) == file]
        names = [node.name for node in nodes if new_id or _id_in(node.machine.installer) == Schematic.of(document).id]
        if names:
            remedy = f"Run `{_upload(file)}`, and put {f'the ID {new_id}' if new_id else 'the ID that it prints'} into `installer`"
            yield file, f"the installer of {listed(names)} is not built from this file. {remedy}. If the file is not in use, delete it"


def _file_of(node: Node, *, has_file_for_pcs: bool) -> str:
    if node.board:
        return file_of_board(node.board)
    if NVIDIA_PATCH in node.machine.patches:
        return FOR_NVIDIA
    return FOR_PCS if has_file_for_pcs and not node.vm else SCHEMATIC


def _id_in(installer: str) -> str | None:
    build = Build.of(installer)
    return build.schematic if build is not None and build.factory == FACTORY else None


def _schematics(plan: Plan) -> dict[str, Document]:
    files = sorted(Path(plan.home).glob(_FILES))
    return {str(file.relative_to(plan.home)): found[0] for file in files if (found := documents_in(file))}
