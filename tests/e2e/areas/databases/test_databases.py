"""PostgreSQL under pgbench and MariaDB move and come back with every acknowledged transaction."""

import subprocess
import threading
from contextlib import contextmanager
from itertools import count
from pathlib import Path

from tests.e2e.shared_home import in_home
from tests.e2e.site.waiting import wait_for

PASSWORDS = {"PGPASSWORD": "example", "MYSQL_PWD": "example", "PGCONNECT_TIMEOUT": "3"}
TRANSACTION = """
\\set number :number + 1
\\set account random(1, 100000)
BEGIN;
UPDATE pgbench_accounts SET abalance = abalance + 1 WHERE aid = :account;
INSERT INTO written VALUES (:run, :number);
END;
"""


class Client:
    """Writes to a server at its node port on K3s, and knows which transactions were acknowledged."""

    def __init__(self, case):
        self.address, self.folder, self.acknowledged = case.source.machine.address, case.home, set()

    def run(self, *words):
        try:
            return subprocess.run(words, env=PASSWORDS, cwd=self.folder, capture_output=True, text=True, check=False, timeout=30)
        except subprocess.TimeoutExpired:
            return subprocess.CompletedProcess(words, 1, "", "timed out")

    @contextmanager
    def writing(self):
        stop = threading.Event()

        def write_until_stopped():
            for run in count():
                self.write(run)
                if stop.wait(0.3):
                    return

        thread = threading.Thread(target=write_until_stopped)
        thread.start()
        try:
            yield
        finally:
            stop.set()
            thread.join()

    def wait_for_more(self):
        before = len(self.acknowledged)
        wait_for(f"writes of {type(self).__name__}", lambda: len(self.acknowledged) > before + 3)

    def lost(self):
        acknowledged = set(self.acknowledged)
        return acknowledged - {tuple(map(int, line.split())) for line in self.query("SELECT * FROM written").splitlines()}


class Postgres(Client):
    def program(self, name, *words, database="bench"):
        path = max(Path("/usr/lib/postgresql").iterdir()) / "bin" / name
        return self.run(path, f"--host={self.address}", "--port=30432", "--username=postgres", *words, database)

    def query(self, statement, database="bench"):
        ended = self.program("psql", "--no-align", "--tuples-only", "--field-separator= ", f"--command={statement}", database=database)
        assert ended.returncode == 0, ended.stderr
        return ended.stdout

    def set_up(self):
        wait_for("PostgreSQL at its node port", lambda: self.program("psql", "--command=", database="postgres").returncode == 0)
        self.query("CREATE DATABASE bench", "postgres")
        assert self.program("pgbench", "--initialize").returncode == 0
        self.query("CREATE TABLE written (run int, number int)")
        (self.folder / "transaction.sql").write_text(TRANSACTION)

    def write(self, run):
        """Pgbench logs a transaction when the server has acknowledged it."""
        variables = ("--define=number=0", f"--define=run={run}")
        self.program("pgbench", "--no-vacuum", "--file=transaction.sql", *variables, "--rate=30", "--time=3", "--log", f"--log-prefix=run{run}")
        lines = [line for log in self.folder.glob(f"run{run}.*") for line in log.read_text().splitlines()]
        self.acknowledged |= {(run, number + 1) for number in range(len(lines))}


class MariaDB(Client):
    def client(self, statement):
        place = (f"--host={self.address}", "--port=30306", "--user=root", "--connect-timeout=3")
        return self.run("/usr/bin/mariadb", "--no-defaults", *place, "--batch", "--skip-column-names", f"--execute={statement}")

    def query(self, statement):
        ended = self.client(f"USE shop; {statement}")
        assert ended.returncode == 0, ended.stderr
        return ended.stdout

    def set_up(self):
        wait_for("MariaDB at its node port", lambda: self.client("CREATE DATABASE shop; CREATE TABLE shop.written (run INT)").returncode == 0)

    def write(self, run):
        if self.client(f"INSERT INTO shop.written VALUES ({run})").returncode == 0:  # noqa: S608 - a number
            self.acknowledged |= {(run,)}


@in_home("servers", "records.yaml", settings={"records": {"databases": {"mariadb": {"user": "keeper"}}}}, users=False)
def test_refused_login_is_named_before_the_move(case):
    output = case.migrate("preflight app records", status=3)
    assert "databases-can-be-read" in output
    assert "Access denied for user 'keeper'" in output


def test_databases_keep_every_transaction_when_both_last_passes_are_killed(case):
    case.deploy("records.yaml")
    case.init_as_written()
    postgres, mariadb = clients = Postgres(case), MariaDB(case)
    for client in clients:
        client.set_up()
    with postgres.writing(), mariadb.writing():
        for command, cluster in (("advance app records --to protected -y", case.target), ("rollback app records -y", case.source)):
            case.kill_in_downtime(command, "last")
            case.migrate(command)
            for client in clients:
                client.wait_for_more()
                assert client.lost() == set()
            assert cluster.get("/apis/apps/v1/namespaces/records/statefulsets/postgres")["status"]["readyReplicas"] == 1
    dumps = sorted(file.name.split("-", 3)[3] for file in (case.home / "home-database-dumps").iterdir())
    assert dumps == ["mariadb-mariadb.sql", "mariadb-mariadb.sql.restored", "postgres-postgres.sql", "postgres-postgres.sql.restored"]
    assert "pm-try-dump" not in case.source.kubectl("get", "pods", "--namespace=records")
    assert case.faults() == []
