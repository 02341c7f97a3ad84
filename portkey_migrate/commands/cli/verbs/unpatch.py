"""`migrate unpatch`."""

from pathlib import Path

import click

from portkey_migrate.commands.cli import completion, options, printing
from portkey_migrate.commands.report.progress.outcome import OutcomePage
from portkey_migrate.core.text import count
lazy from portkey_migrate.data.copy.unpatch import unpatch

_PATH = click.Path(path_type=Path, readable=False)


@click.command("unpatch")
@click.argument("file", type=_PATH, shell_complete=completion.files)
@click.option("--blocks", type=_PATH, required=True, shell_complete=completion.files, help="The kept blocks of FILE.")
@click.option("--to", type=_PATH, required=True, shell_complete=completion.files, help="The file to write. It must not exist.")
@options.output("table", "json", "yaml")
@printing.busy("Writing the file")
def command(file: Path, blocks: Path, to: Path, output: str) -> None:
    """Rebuilds a file from the blocks that a rollback has kept.

    On a nearly full volume, a copy back keeps only the blocks that it replaces in a large file. This command writes the file as it was before. FILE
    has to be as the rollback left it. It is only read, and no plan, journal or cluster is needed.

    \b
    The blocks are in the PVC pm-kept-PVC_NAME, or in an archive. Example:
      migrate unpatch app.db --blocks MOVE-blocks/app.db --to earlier.db
    """  # noqa: D301 - click needs the character \b to keep the lines of the example
    earlier = unpatch(file, blocks, to)
    lines = (
        f"Wrote {to}: {count(earlier.size, 'byte')}, with {count(len(earlier.positions), 'kept block')}.",
        f"Check it before you use it: it is the earlier file only if {file} has not changed since the rollback.",
    )
    printing.result(OutcomePage("unpatch", "", "", 0, lines), output)
