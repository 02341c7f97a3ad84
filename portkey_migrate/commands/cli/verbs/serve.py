"""`migrate serve`."""

import click

from portkey_migrate.commands.cli import options, printing, progress_output, run_command
from portkey_migrate.commands.report.drawing.pages import Lines
from portkey_migrate.core.errors import Usage
lazy from portkey_migrate.commands.cli.team_status import TeamStatus
lazy from portkey_migrate.systems.local.installation import command_for_extras
lazy from portkey_migrate.systems.local.real import RealIds

_EXTRA = ("anyio", "segno", "starlette", "uvicorn")


@click.command("serve", cls=run_command.Verb)
@click.option("--lan", is_flag=True, help="Let other devices open the page, with a link that contains a token. Prints the link also as a QR code.")
@click.option("--port", type=click.IntRange(0, 65535), default=8642, show_default=True, help="The port to listen on. 0: any free one.")
@click.option("--address", metavar="IP", help="With --lan: the IP address of this computer to listen on. Default: that of the default route.")
@click.option("--name", metavar="HOST", default="", help="The host name in the link, if a certificate or your DNS has one.")
@click.option("--cert", metavar="FILE", default="", help="A TLS certificate, with --key.")
@click.option("--key", metavar="FILE", default="", help="The key of the certificate.")
@options.utc
@options.folders
def command(lan: bool, port: int, address: str | None, name: str, cert: str, key: str, shared: run_command.SharedOptions) -> None:  # noqa: FBT001 - click passes by keyword
    """Serves the page of `migrate report -o html` and keeps it up to date.

    Without --lan only this computer can open it. It changes nothing and never blocks another command.
    """
    try:
        from portkey_migrate.commands.web import qr_code, server  # noqa: PLC0415 - a missing extra has to fail here
    except ModuleNotFoundError as error:
        if error.name not in _EXTRA:
            raise
        raise Usage("`migrate serve` needs portkey-migrate[serve], which is not installed", hint=command_for_extras()) from None
    if bool(cert) != bool(key):
        raise Usage("--cert and --key are needed together", hint="migrate serve --help")
    if cert:
        server.check_certificate(cert, key)
    if address and not lan:
        raise Usage("--address needs --lan", why="without --lan only this computer can open the page", hint="migrate serve --lan")
    status = TeamStatus(shared)
    status.page()  # an unusable journal is an error of the command, before anybody gets a link
    progress_output.escape_messages()
    host = (address or server.lan_address()) if lan else "127.0.0.1"
    listener = server.listen(host, port)
    place = server.Address(host, listener.getsockname()[1], name, RealIds().hex(32) if lan else "", cert, key)
    printing.result(Lines((place.link,)))
    if lan:
        printing.qr_code(lambda inverted: qr_code.lines(place.link, inverted=inverted))
    printing.notice(Lines(tuple(_notes(lan=lan, encrypted=bool(cert)))))
    server.run(status.page, place, listener)


def _notes(*, lan: bool, encrypted: bool) -> list[str]:
    if not lan:
        return ["Only this computer can open this page. For other devices: migrate serve --lan", "To stop: Ctrl-C"]
    note = "Everybody who has this link can read the page until you stop the server. They can change nothing."
    plain = "The connection is not encrypted, so others on this network could read the page. To encrypt it: --cert and --key"
    return [note, *([] if encrypted else [plain]), "To stop: Ctrl-C"]
