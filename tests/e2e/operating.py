"""The operator: runs `migrate` from its installed wheel, in a folder and with a home of its own, outside the checkout."""

import contextlib
import json
import os
import pty
import re
import shlex
import shutil
import subprocess
import sys
import sysconfig
from pathlib import Path

import yaml

from tests.e2e import programs
from tests.e2e.site.network import SYSTEM_PATH, run
from tests.e2e.site.waiting import Repeated

PLAN_NAME = "home"
SHORTENED = re.compile(r"^More: migrate (\w+ -o wide)", re.MULTILINE)
QUESTION_END = re.compile(r"(\[y/N\]|to\s+confirm:|(?P<passphrase>\(Enter generates one\)|Repeat the passphrase|of the journal's copies):) ?$")


def install_wheel(folder, source=programs.REPOSITORY):
    """Builds the wheel, installs it into a new environment with only its declared libraries, and returns the environment's `bin`."""
    pip, environment = (sys.executable, "-m", "pip", "--disable-pip-version-check"), folder / "environment"
    run(*pip, "wheel", "--no-deps", "--no-build-isolation", "--no-index", "--wheel-dir", folder, source)
    run(sys.executable, "-m", "venv", "--without-pip", environment)
    Path(sysconfig.get_path("purelib", "venv", {"base": environment}), "libraries.pth").write_text(str(programs.dependencies_folder()))
    run(*pip, "--python", environment / "bin" / "python", "install", "--no-deps", "--no-index", "--no-compile", *folder.glob("*.whl"))
    return environment / "bin"


def install_release(folder, commit):
    run("git", "-C", programs.REPOSITORY, "archive", "--prefix=source/", f"--output={folder / 'source.tar'}", commit)
    run("tar", "-x", "-C", folder, "-f", folder / "source.tar")
    return install_wheel(folder, folder / "source")


def merged(old, change):
    """`old` with the values of `change`, at any depth."""
    if isinstance(old, dict) and isinstance(change, dict):
        return {**old, **{key: merged(old.get(key), value) for key, value in change.items()}}
    return change


class Operator:
    def __init__(self, folder, installed, clusters):
        self.folder, self.home = folder / PLAN_NAME, folder / "user"
        self.settings = self.home / ".config" / "portkey-migrate" / f"{PLAN_NAME}.yaml"
        self.clusters = clusters
        self.last_output = ""  # of `migrate()`, as it was printed
        self.passphrase = ""  # typed on a terminal; "": `migrate` generates one
        self.folder.mkdir()
        self.settings.parent.mkdir(parents=True, mode=0o700)
        self.environment = {
            "HOME": str(self.home),
            "KUBECONFIG": ":".join(str(cluster.kubeconfig) for cluster in clusters),
            "PATH": f"{installed}:{programs.find('kubectl').parent}:{SYSTEM_PATH}",
            "COLUMNS": "80",
            "LANG": "C.UTF-8",
            "NO_COLOR": "1",
            "TERM": "dumb",
        }

    def start(self, command, **streams):
        """Starts `migrate COMMAND` and returns the process. The command and its output are printed if the test fails."""
        print(f"$ migrate {command}", flush=True)  # noqa: T201 - pytest shows it
        streams = {"stdin": subprocess.DEVNULL, **streams}
        return subprocess.Popen(["migrate", *shlex.split(command)], cwd=self.folder, env=self.environment, text=True, **streams)

    def migrate(self, command, *, status=0, answer=None, kill_when=lambda: False):
        """Runs `migrate COMMAND`, expects the exit status (None: any), and returns all that it printed, with single spaces between words.

        With `answer`, it runs on a terminal, and `answer(question)` returns what the operator types, or None. It is then killed as soon as
        `kill_when()` is true.
        """
        if answer is None:
            process = self.start(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
            output = "".join(_echoed(process.stdout))
        else:
            terminal, device = pty.openpty()
            # In the session of pytest, a passphrase would be asked on the terminal of the developer.
            process = self.start(command, stdin=device, stdout=device, stderr=device, start_new_session=True)
            os.close(device)
            killer = Repeated(lambda: kill_when() and process.kill(), 0.1)
            try:
                output = _converse(terminal, answer, self.passphrase)
            finally:
                killer.stop()
                os.close(terminal)
        with process:
            assert status in (process.wait(), None), f"`migrate {command}` exited with {process.returncode}:\n{output[-3000:]}"
        if more := SHORTENED.search(output):  # the operator reads the rest too
            with self.start(more[1], stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as in_full:
                output += "".join(_echoed(in_full.stdout))
        self.last_output = output
        self.after_command(command)
        return " ".join(word for word in output.split() if word != "\\")  # a long command is printed in several lines

    @property
    def credentials(self):
        return self.settings.with_suffix("")

    def lose_computer(self):
        """Leaves an empty folder and an empty home. The operator has saved a generated passphrase."""
        if (generated := self.credentials / "journal-passphrase").exists():
            self.passphrase = generated.read_text().strip()
        for folder in (self.home, self.folder):
            shutil.rmtree(folder)
            folder.mkdir()

    def accept_losses(self, refusal):
        """Pastes the lines of a refusal where it says, and returns the losses without their objects."""
        found = dict.fromkeys(re.findall(r"- ((?:app|node|phase|task)/[^\s:]+:[a-z-]+)(:[\w./@:+-]+)?", refusal))
        assert found, f"no line for `accept-losses` in: {refusal}"
        file = self.folder / "phases" / "migration.yaml"
        lines = "".join(f"\n- {loss}{object_}" for loss, object_ in found)
        file.write_text(re.sub(r"(?m)^accept-losses:.*", f"accept-losses:{lines}", file.read_text()))
        return list(dict.fromkeys(loss for loss, _ in found))

    def after_command(self, command):
        """Called when a command has ended, or was killed."""

    def json(self, command):
        """What `migrate COMMAND -o json` prints, whatever its exit status."""
        with self.start(f"{command} -o json", stdout=subprocess.PIPE) as process:
            return json.load(process.stdout)

    def blocking_checks(self, subject):
        """Expects that `migrate advance SUBJECT` is blocked, and returns by which checks."""
        self.migrate(f"advance {subject} -y --events jsonl", status=3)
        events = [json.loads(line) for line in self.last_output.splitlines() if line.startswith("{")]
        return [event["name"] for event in events if event["event"] == "check" and event["verdict"] == "block"]

    def edit(self, file, change):
        """Merges values into a file of the plan, such as "apps.yaml", or into `settings`."""
        path = self.folder / "phases" / file
        path.write_text(yaml.safe_dump(merged(yaml.safe_load(path.read_text()) if path.exists() else {}, change), sort_keys=False))

    def use_printed_roles(self, sides=("source", "target")):
        """From now on `migrate` has only the roles that it prints."""
        files = []
        for side, cluster in zip(sides, self.clusters, strict=False):
            role = self.start(f"roles {side}", stdout=subprocess.PIPE).communicate()[0]
            cluster.kubectl("apply", "--filename=-", stdin=role)
            cluster.kubectl("delete", "clusterrolebinding", "operator", "--ignore-not-found")
            cluster.kubectl("create", "clusterrolebinding", "operator", "--clusterrole=portkey-migrate", "--user=operator")
            kubeconfig = json.loads(cluster.kubeconfig.read_text())
            kubeconfig["users"][0]["user"]["as"] = "operator"
            files.append(self.home / f"{side}.kubeconfig")
            files[-1].touch(0o600)
            files[-1].write_text(json.dumps(kubeconfig))
        self.environment["KUBECONFIG"] = ":".join(map(str, files))

    def kill_after(self, command, step):
        """Runs the command, and kills it with SIGKILL when it has completed a step whose name begins with `step`."""
        with self.start(f"{command} --events jsonl", stderr=subprocess.PIPE) as process:
            assert any(f'"{step}' in line and '"verdict"' in line for line in process.stderr), f"`migrate {command}` has no step {step}"
            process.kill()
        self.after_command(command)

    def kill_in_downtime(self, command, after_step):
        """Runs the command, and kills it with SIGKILL once users are down and it reports a step whose name contains `after_step`."""
        with self.start(f"{command} --events jsonl", stderr=subprocess.PIPE) as process:
            for line in process.stderr:
                event = json.loads(line) if line.startswith("{") else {}
                if "since" in event and after_step in event.get("name", ""):
                    process.kill()
                    break
            else:
                raise AssertionError(f"`migrate {command}` ended with {process.wait()} before a step {after_step} in a downtime")
        self.after_command(command)


def _echoed(texts):
    for text in texts:
        print(text, end="", flush=True)  # noqa: T201 - pytest shows it
        yield text


def _converse(terminal, answer, passphrase):
    output, answered_up_to = "", 0
    with contextlib.suppress(OSError):  # reading fails when the command has ended
        for text in _echoed(iter(lambda: os.read(terminal, 65536).decode(errors="replace"), "")):
            output += text
            if end := QUESTION_END.search(output):
                question, answered_up_to = " ".join(output[answered_up_to:].split()), len(output)
                if (typed := passphrase if end["passphrase"] else answer(question)) is not None:
                    os.write(terminal, f"{typed}\n".encode())
    return output
