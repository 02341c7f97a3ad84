"""`migrate git`: writes Talos' folder beside the plan, from where the operator copies it into the repository."""

import os
from pathlib import Path

from portkey_migrate.apps.gitops.engine import folder_request
from portkey_migrate.apps.gitops.folder import FOR_GIT, HEADER, TalosFolder
from portkey_migrate.apps.gitops.takeover import engine_of
from portkey_migrate.commands.report.git import GitPage
from portkey_migrate.commands.session.generated_files import write_unless_edited
from portkey_migrate.core.errors import Unreachable, Usage
from portkey_migrate.core.syncing import READABLE, replace_file
from portkey_migrate.moves.rebuild.page import README, Rebuild, read_rebuild
from portkey_migrate.moves.rebuild.upgrades import PATCHES, SCRIPT, VALUES, Upgrade
from portkey_migrate.moves.subjects.subjects import Subjects


def is_ours(file: Path) -> bool:
    """Whether `migrate` has written a file, so that it may replace it."""
    return file.is_file() and not file.is_symlink() and file.read_text(encoding="utf-8-sig", errors="replace").startswith(HEADER)


def read(subjects: Subjects) -> tuple[TalosFolder | None, Rebuild | None]:
    """What Git has to have for Talos. The objects for GitOps are made from those of K3s, and the rebuild from those of Talos."""
    context = subjects.phase_context("K3s")
    engine = engine_of(context)
    if not context.has_target:
        return engine.read_folder(context), None
    try:
        folder = engine.folder(folder_request(context, engine.folder_kinds)) if engine.folder_kinds else None
    except Unreachable:
        if "source" in context.sides:
            raise
        folder = None
    return folder, read_rebuild(context, folder)


def write(folder: TalosFolder, home: Path) -> GitPage:
    """Replaces the files of an earlier run, and no others."""
    top, texts = home / FOR_GIT, folder.files()
    try:
        before = {
            file.relative_to(top).as_posix(): file.read_text(encoding="utf-8-sig", errors="replace") for file in top.rglob("*.yaml") if is_ours(file)
        }
        if foreign := next((path for path in texts if path not in before and ((top / path).exists() or (top / path).is_symlink())), None):
            raise Usage(f"`migrate` has not written {FOR_GIT}/{foreign}", why="no file was changed. Move that file elsewhere", hint="migrate git")
        changed, removed = [path for path, text in texts.items() if before.get(path) != text], sorted(before.keys() - texts.keys())
        for path in changed:
            (top / path).parent.mkdir(parents=True, exist_ok=True)
            replace_file(top / path, texts[path].encode(), READABLE)
        for path in removed:
            (top / path).unlink()
    except OSError as error:
        raise _not_written(error, top) from None
    return GitPage(str(top), folder.location.top, list(texts), changed, removed, folder.notes, advice=folder.advice, has_root=folder.has_root)


def write_rebuild(rebuild: Rebuild, home: Path, page: GitPage | None = None) -> GitPage:
    """Writes into Talos' folder for Git, or into talos/ if there is none. `page`: what `write` has returned, to which this is added."""
    top, path = (home / FOR_GIT, f"{rebuild.folder}/rebuild") if rebuild.folder else (home, "talos/rebuild")
    try:
        written = write_unless_edited(top / path, rebuild.files)
        notes = [note for upgrade in rebuild.upgrades for note in _write_upgrade(upgrade, home)]
    except OSError as error:
        raise _not_written(error, top) from None
    page = page or GitPage(str(top), path, (), (), (), {})
    return page._replace(
        files=[*page.files, *(f"{path}/{name}" for name in rebuild.files)],
        changed=[*page.changed, *(f"{path}/{name}" for name in written.changed)],
        removed=[*page.removed, *(f"{path}/{name}" for name in written.removed)],
        readme=f"{path}/{README}",
        needs=rebuild.needs,
        edits=[*written.notes(path), *notes],
        upgrades=[os.path.relpath(script) for upgrade in rebuild.upgrades if (script := home / upgrade.path / SCRIPT).exists()],
    )


def _write_upgrade(upgrade: Upgrade, home: Path) -> list[str]:
    """Returns a sentence for each edited file that is outdated. Only the owner may enter a directory with values.

    The patches are written apart, because they follow Talos also without K3s. Helm would delete an object that has arrived since.
    """
    folder = home / upgrade.path
    patches = {path.removeprefix(f"{PATCHES}/"): text for path, text in upgrade.files.items() if path.startswith(f"{PATCHES}/")}
    others = {path: text for path, text in upgrade.files.items() if not path.startswith(f"{PATCHES}/")}
    notes = write_unless_edited(folder / PATCHES, patches).notes(f"{upgrade.path}/{PATCHES}")
    if upgrade.may_lack_values and (folder / VALUES).exists():
        return notes
    if VALUES in others:
        folder.mkdir(parents=True, exist_ok=True)
        folder.chmod(0o700)
    return [*notes, *write_unless_edited(folder, others).notes(upgrade.path)]


def compared_with_checkout(page: GitPage, checkout: str) -> GitPage:
    """`checkout`: the setting `repo`. Without one, the repository can have each removed file."""
    if not checkout or not Path(checkout, ".git").exists():
        return page
    return page._replace(never_copied=[path for path in page.removed if not Path(checkout, path).exists()])


def _not_written(error: OSError, folder: Path) -> Usage:
    return Usage(f"{error.filename or folder} cannot be written: {error.strerror}", why="the directory is incomplete", hint="migrate git")
