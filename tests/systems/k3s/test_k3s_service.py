"""How a machine runs K3s is read from its units, their environment and K3s' configuration. The replies have the form of systemd 252."""

from fnmatch import fnmatch

import pytest

from portkey_migrate.core.errors import Blocked
from portkey_migrate.systems.k3s.k3s_service import K3sService, read_service

K3S, CONFIG, ENVIRONMENT = "/usr/local/bin/k3s", "/etc/rancher/k3s/config.yaml", "/etc/systemd/system/k3s.service.env"
FIRST = "https://192.168.0.11:6443"


def service(units, files=None, role="server", environment=""):
    """`units`: the command line of each. `files`: the text of each."""

    def read(line):
        words = line.split()
        if words[1] == "list-unit-files":
            return "".join(f"{name} enabled enabled\n" for name in units)
        if words[1] == "show":
            return "\n".join(
                f"ExecStart={{ path={K3S} ; argv[]={units[name]} ; ignore_errors=no ; start_time=[n/a] ; pid=0 ; status=0/0 }}\n"
                f"Environment={environment}\nEnvironmentFiles=/etc/default/k3s (ignore_errors=yes)\n"
                f"EnvironmentFiles={ENVIRONMENT} (ignore_errors=yes)\nId={name}\nActiveState=active\n"
                for name in words[2:-1]
            )
        paths = [path for pattern in words[3:-2] for path in files or {} if fnmatch(path, pattern)]
        return "".join(f"{path}:{text}\n" for path in paths for text in files[path].splitlines())

    return read_service(read, "metal2", role)


@pytest.mark.parametrize("unit", ["k3s-agent.service", "k3s-node.service", "k3s.service"])
def test_unit_of_an_agent_is_found_by_what_it_runs(unit):
    others = {"k3s-backup.service": "/usr/bin/restic backup /var/lib/rancher/k3s", "k3s-old.service": f"{K3S} server"}
    assert service({**others, unit: f"{K3S} agent --server {FIRST}"}, role="agent").unit == unit


def test_default_installation():
    assert service({"k3s.service": f"{K3S} server --cluster-init"}) == K3sService(program=K3S)


def test_servers_can_listen_on_another_port():
    assert service({"k3s.service": f"{K3S} server"}, {CONFIG: "https-listen-port: 7443"}).port == 7443


@pytest.mark.parametrize(
    ("arguments", "files", "expected"),
    [
        ("", {}, "/from/unit"),
        ("", {ENVIRONMENT: "K3S_DATA_DIR='/from/file/'"}, "/from/file"),
        ("", {CONFIG: "data-dir: /from/config"}, "/from/config"),
        ("", {CONFIG: "data-dir: /a", f"{CONFIG}.d/b.yml": "data-dir: /b", f"{CONFIG}.d/c.yaml.bak": "data-dir: /c"}, "/b"),
        ("-c /opt/k3s.yaml", {CONFIG: "data-dir: /a", "/opt/k3s.yaml": "data-dir: /other"}, "/other"),
        ("", {ENVIRONMENT: "K3S_CONFIG_FILE=/opt/k3s.yaml", "/opt/k3s.yaml": "data-dir: /other"}, "/other"),
        ("--data-dir /argument", {CONFIG: "data-dir: /a"}, "/argument"),
        ("-d=/argument", {}, "/argument"),
        ("$K3S_ARGS", {ENVIRONMENT: 'K3S_ARGS="--data-dir /variable"'}, "/variable"),
    ],
)
def test_arguments_win_over_the_configuration_and_that_over_the_environment(arguments, files, expected):
    assert service({"k3s.service": f"{K3S} server {arguments}"}, files, environment='"A=b c" K3S_DATA_DIR=/from/unit').data_dir == expected


@pytest.mark.parametrize(
    ("arguments", "files", "argument", "fixed"),
    [
        (f"--server {FIRST}", {}, FIRST, ""),
        ("", {ENVIRONMENT: f"K3S_URL={FIRST}", f"{CONFIG}.d/server.yaml": f"server: {FIRST}"}, "", ""),
        ("", {f"{CONFIG}.d/zz-portkey-migrate.yaml": f"server: {FIRST}"}, "", ""),
        ("", {f"{CONFIG}.d/zzz.yaml": f"server: {FIRST}"}, "", f"{CONFIG}.d/zzz.yaml"),
        ("--server ${URL}", {ENVIRONMENT: f"URL={FIRST}"}, "", "an environment variable in ExecStart of k3s.service"),
    ],
)
def test_server_that_cannot_be_replaced_is_noticed(arguments, files, argument, fixed):
    found = service({"k3s.service": f"{K3S} server {arguments}"}, files)
    assert (found.server_argument, found.fixed_server) == (argument, fixed)


@pytest.mark.parametrize(
    ("units", "files", "message"),
    [
        ({}, {}, "no systemd unit of metal2"),
        ({"k3s.service": f"{K3S} server", "k3s-2.service": f"{K3S} server"}, {}, "k3s-2.service and k3s.service of metal2 each run"),
        ({"k3s.service": f"{K3S} server"}, {CONFIG: "token: [canary"}, f"{CONFIG} of metal2 is not a YAML mapping"),
        ({"k3s.service": f"{K3S} server"}, {CONFIG: "data-dir: /my disk"}, "cannot be used in a command"),
    ],
)
def test_installation_that_cannot_be_handled_is_refused(units, files, message):
    with pytest.raises(Blocked, match=message) as refused:
        service(units, files)
    assert "canary" not in f"{refused.value.what} {refused.value.why}"
