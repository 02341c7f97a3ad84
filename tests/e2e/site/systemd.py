"""A stand-in for `systemctl`, with the commands that `migrate` sends. It reads real unit files and drop-ins."""

import shlex
from collections.abc import Callable
from dataclasses import dataclass, field
from fnmatch import fnmatch


class CommandFailed(Exception):
    def __init__(self, message, status=1, stdout=""):
        super().__init__(message)
        self.status, self.stdout = status, stdout


@dataclass
class Unit:
    enabled: bool = True
    active: bool = False
    start: Callable[[], None] = lambda: None
    stop: Callable[[], None] = lambda: None
    settings: dict[str, list[str]] = field(default_factory=dict)  # as they were at the last daemon-reload


class Systemd:
    def __init__(self, root):
        """`root`: the folder that has the host's etc and run."""
        self._root = root
        self.units = {}

    def install(self, name, text, **state):
        file = self._root / "etc/systemd/system" / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
        self.units[name] = Unit(**state)
        self.reload()

    def boot(self):
        self.reload()
        for name, unit in self.units.items():
            self.set_active(name, active=unit.enabled)

    def shut_down(self):
        for name in self.units:
            self.set_active(name, active=False)

    def set_active(self, name, *, active):
        unit = self.units[name]
        if active != unit.active:
            unit.active = active
            (unit.start if active else unit.stop)()

    def reload(self):
        for name, unit in self.units.items():
            unit.settings = {}
            for file in self._files(name):
                for line in file.read_text().replace("\\\n", " ").splitlines():
                    key, is_setting, value = line.partition("=")
                    if is_setting:  # an empty value forgets the earlier ones
                        unit.settings[key] = [*unit.settings.get(key, []), value.strip()] if value.strip() else []

    def systemctl(self, arguments, *, root):
        """Returns the output of the command."""
        options = dict(word.partition("=")[::2] for word in arguments if word.startswith("--"))
        verb, *names = (word for word in arguments if not word.startswith("--"))
        match verb:
            case "show":
                return "\n".join(self._show(name, options["--property"].split(",")) for name in names)
            case "cat":
                return "\n".join(f"# /{file.relative_to(self._root)}\n{file.read_text()}" for name in names for file in self._files(name))
            case "list-unit-files":
                found = [name for name in self.units if any(fnmatch(name, pattern) for pattern in names)]
                if not found:
                    raise CommandFailed("")
                return "".join(f"{name} {self._properties(name)['UnitFileState'][0]} enabled\n" for name in found)
            case "is-active":
                if names[0] in self.units and self.units[names[0]].active:
                    return "active\n"
                raise CommandFailed("", 3, "inactive\n")
        if not root:
            raise CommandFailed(f"Failed to {verb} {' '.join(names)}: Interactive authentication required.")
        self._change(verb, names, now="--now" in options)
        return ""

    def _change(self, verb, names, *, now):
        if verb not in ("daemon-reload", "enable", "disable", "start", "stop"):
            raise CommandFailed(f"The stand-in for systemctl does not know {verb}.")
        for name in names:
            if name not in self.units:
                raise CommandFailed(f"Failed to {verb} {name}: Unit {name} not found.", 5)
            if verb in ("enable", "disable"):
                self.units[name].enabled = verb == "enable"
            if now or verb in ("start", "stop"):
                self.set_active(name, active=verb in ("enable", "start"))
        if verb not in ("start", "stop"):
            self.reload()

    def _files(self, name):
        drop_ins = sorted(self._root.glob(f"*/systemd/system/{name}.d/*.conf"), key=lambda file: file.name)
        return [self._root / "etc/systemd/system" / name, *drop_ins]

    def _show(self, name, wanted):
        return "".join(f"{key}={value}\n" for key, values in self._properties(name).items() if key in wanted for value in values)

    def _properties(self, name):
        """In the order in which systemd prints them, which is not that of the request."""
        unit = self.units.get(name) or Unit()
        known, settings = name in self.units, unit.settings
        return {
            "Restart": settings.get("Restart", ["no"])[-1:],
            "ExecStart": [_command_status(shlex.split(line)) for line in settings.get("ExecStart", ())],
            "Environment": [" ".join(settings.get("Environment", ()))],
            "EnvironmentFiles": [
                f"{file.lstrip('-')} (ignore_errors={'yes' if file.startswith('-') else 'no'})" for file in settings.get("EnvironmentFile", ())
            ],
            "Id": [name],
            "LoadState": ["loaded" if known else "not-found"],
            "ActiveState": ["active" if unit.active else "inactive"],
            "UnitFileState": [("enabled" if unit.enabled else "disabled") if known else ""],
        }


def _command_status(words):
    return (
        f"{{ path={words[0]} ; argv[]={' '.join(words)} ; ignore_errors=no ; start_time=[n/a] ; stop_time=[n/a] ; pid=0 ; code=(null) ; status=0/0 }}"
    )
