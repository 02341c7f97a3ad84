"""A question on a terminal that closes by itself."""

import os
import pty
import select

from portkey_migrate.commands.cli import printing, terminal_prompt
from portkey_migrate.core.open_question import OpenQuestion


def test_late_yes_does_not_answer_the_next_question(monkeypatch, capsys):
    keyboard, device = pty.openpty()
    command = f"kubectl exec -it safe-0 -- {'open ' * 20}now"
    monkeypatch.setattr(terminal_prompt, "_LOOK_AGAIN", 0)
    with os.fdopen(device) as stdin, os.fdopen(keyboard, "wb", buffering=0) as keys:
        monkeypatch.setattr("sys.stdin", stdin)
        ask = terminal_prompt.TerminalPrompt()
        assert ask(OpenQuestion("Is it open?", "Pod safe-0 needs you.", command, lambda: False)) == ""
        assert f"  {command}\nIs it open? (closed)\n" in capsys.readouterr().err
        keys.write(b"y\n")
        select.select([stdin], [], [])
        monkeypatch.setattr(printing, "question", lambda _: keys.write(b"n\n"))
        assert ask("Stop the next app?") == "n\n"
