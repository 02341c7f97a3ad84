"""The scripts that count, dump and restore, with real servers that are set up as their common images do it (facts/databases#logins)."""

import os
import shutil
import subprocess
import tempfile
from contextlib import contextmanager
from pathlib import Path

import pytest

from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.model import Change, Observation, Ref
from portkey_migrate.core.ports import CommandResult
from portkey_migrate.data.databases.database_scripts import command
from portkey_migrate.data.databases.servers import DUMP, SYSTEM, Databases
from tests.e2e.site.waiting import wait_for

NOBODY = 65534
POSTGRES_TABLES = {
    "wiki/public.pages": 3,
    "wiki/public.odd | 'name\" $(id)": 1,
    "wiki/public.titles": 3,
    "my shop=1/sales.orders": 50,
}
MARIADB_TABLES = {"wiki.pages": 3, "wiki.odd`'\\name": 1, "wiki.versioned": 2, "shop.orders": 2}


class Container:
    """A folder and an environment in which programs run as a user without rights."""

    def __init__(self, folder, engine):
        self.folder, self.engine, self.environment = folder, engine, {}
        self._path = f"{max(Path('/usr/lib/postgresql').iterdir())}/bin:/usr/sbin:/usr/bin"

    def options(self, **environment):
        return {"user": NOBODY, "group": NOBODY, "cwd": self.folder, "env": {"PATH": self._path, **self.environment, **environment}}

    def run(self, *words, text="", **environment):
        return subprocess.run(words, input=text, capture_output=True, text=True, check=True, **self.options(**environment)).stdout

    def databases(self, environment, dumps=None):
        """`migrate`'s access to a container with this environment. A value `file:TEXT` becomes the path of a file with that text."""
        for name, value in environment.items():
            if value.startswith("file:"):
                (self.folder / name).write_text(f"{value.removeprefix('file:')}\n")
                environment = {**environment, name: str(self.folder / name)}

        def kubectl_exec(words, timeout, stdout=None):
            words = words[words.index("--") + 1 :]
            options = self.options(**environment)
            ended = subprocess.run(words, stdout=stdout or subprocess.PIPE, stderr=subprocess.PIPE, text=True, check=False, **options)
            return CommandResult(ended.returncode, ended.stdout or "", f"{ended.stderr}command terminated with exit code {ended.returncode}")

        return Databases(kubectl_exec, lambda _side: ["kubectl"], dumps, None)

    def place(self, *login):
        return {"side": "source", "namespace": "wiki", "pod": "db-0", "container": "db", "engine": self.engine, "login": login}

    def login(self, environment, *login):
        return self.databases(environment).login(self.place(*login))

    def rows(self, environment, *login):
        return self.databases(environment).rows(self.place(*login))

    def dump(self, environment, folder):
        change = Change(Ref(SYSTEM, DUMP, "", "db.sql"), None, {"complete": True}, self.place())
        self.databases(environment, folder / "dumps").send(change, Observation(None), "1.1")
        return (folder / "dumps" / "db.sql").read_bytes()

    def restore(self, dump, *, size=None, owner="postgres"):
        words = command(self.engine, "restore", str(size or len(dump)), owner, "")
        trial = self.run("mktemp", "--directory", "--tmpdir=.").strip()
        ended = subprocess.run(words, input=dump, capture_output=True, check=False, **self.options(TRIAL_FOLDER=trial))
        return (ended.stderr if ended.returncode else ended.stdout).decode().strip()


@contextmanager
def container(engine):
    """The path of a socket has to be short, and pytest's folders are closed to other users."""
    folder = Path(tempfile.mkdtemp(prefix=engine))
    os.chown(folder, NOBODY, NOBODY)
    try:
        yield Container(folder, engine)
    finally:
        shutil.rmtree(folder)


@pytest.fixture(scope="module")
def postgres(site):
    """It wants a password also on its socket, as Bitnami's does."""
    with container("postgres") as server:
        server.environment = {"PGHOST": str(server.folder), "PGDATA": "data"}
        (server.folder / "password").write_text("ad'min")
        server.run("initdb", "--username=postgres", "--pwfile=password", "--auth=scram-sha-256", "--no-sync", "--no-locale", "--encoding=UTF8")
        server.run("pg_ctl", "--log=log", f"--options=-k {server.folder} -c listen_addresses= -c fsync=off", "start")
        statements = """
            CREATE USER wiki PASSWORD 'own'; CREATE USER keeper SUPERUSER PASSWORD 'kept';
            CREATE DATABASE wiki OWNER wiki; CREATE DATABASE "my shop=1";
            \\connect "dbname='my shop=1'"
            CREATE SCHEMA sales; CREATE TABLE sales.orders AS SELECT generate_series(1, 50) AS id;
            \\connect wiki
            SET ROLE wiki;
            CREATE TABLE pages AS SELECT generate_series(1, 3) AS id; CREATE TABLE "odd | 'name"" $(id)" AS SELECT 1 AS id;
            CREATE MATERIALIZED VIEW titles AS TABLE pages; CREATE MATERIALIZED VIEW later AS TABLE pages WITH NO DATA;
            CREATE UNLOGGED TABLE cache AS TABLE pages; CREATE TEMPORARY TABLE held AS TABLE pages;
            \\echo ready
        """
        client = ["psql", "--quiet", "--set=ON_ERROR_STOP=1"]
        login = server.options(PGUSER="postgres", PGPASSWORD="ad'min")
        with subprocess.Popen(client, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, **login) as holder:
            holder.stdin.write(statements.replace("            \\", "\\"))
            holder.stdin.flush()
            assert holder.stdout.readline() == "ready\n"
            yield server
        server.run("pg_ctl", "--mode=immediate", "stop")


@pytest.fixture(scope="module")
def mariadb(site):
    with container("mariadb") as server:
        socket, options = server.folder / "socket", ("--no-defaults", f"--datadir={server.folder}/data")
        server.run("mariadb-install-db", *options, "--auth-root-authentication-method=normal", "--skip-test-db")
        # Debian's configuration names the socket.
        (server.folder / ".my.cnf").write_text(f"[client]\nsocket={socket}\n")
        server.environment = {"HOME": str(server.folder)}
        with subprocess.Popen(["mariadbd", *options, f"--socket={socket}", "--skip-networking", "--log-error=log"], **server.options()) as process:
            wait_for("the start of MariaDB", socket.exists)
            statements = """
                CREATE DATABASE wiki; CREATE DATABASE shop; USE wiki;
                CREATE TABLE pages AS SELECT * FROM seq_1_to_3; CREATE TABLE `odd``'\\name` AS SELECT 1 AS id;
                CREATE TABLE versioned (id INT) WITH SYSTEM VERSIONING; INSERT INTO versioned VALUES (1), (2);
                CREATE TABLE cache ENGINE MEMORY AS SELECT 1 AS id; CREATE TABLE shop.orders AS SELECT * FROM seq_1_to_2;
                CREATE USER wiki@localhost IDENTIFIED BY 'own'; GRANT ALL ON wiki.* TO wiki@localhost;
                CREATE USER open@localhost; GRANT ALL ON *.* TO open@localhost;
                SET PASSWORD = PASSWORD('ad min');
            """
            server.run("mariadb", "--user=root", text=statements)
            yield server
            process.kill()


@pytest.mark.parametrize(
    ("environment", "login", "user"),
    [
        ({"POSTGRES_PASSWORD": "ad'min"}, (), "postgres"),
        ({"POSTGRES_PASSWORD_FILE": "file:ad'min", "POSTGRES_DB": "wiki"}, (), "postgres"),
        ({"POSTGRES_USER_FILE": "file:keeper", "POSTGRES_PASSWORD_FILE": "file:kept"}, (), "keeper"),
        ({"POSTGRES_USER": "wiki", "POSTGRES_PASSWORD": "own", "POSTGRES_POSTGRES_PASSWORD_FILE": "file:ad'min"}, (), "postgres"),
        ({"POSTGRESQL_USERNAME": "keeper", "POSTGRESQL_PASSWORD": "kept"}, (), "keeper"),
        ({"POSTGRES_PASSWORD": "outdated", "KEY": "kept"}, ("keeper", "KEY", "", ""), "keeper"),
    ],
)
def test_every_database_of_postgres_is_counted(postgres, environment, login, user):
    folder = str(postgres.folder / "data")
    assert postgres.login(environment, *login) == {"user": user, "scope": "all", "owner": "postgres", "libraries": "", "folder": folder}
    assert postgres.rows(environment, *login) == POSTGRES_TABLES


@pytest.mark.parametrize(
    ("environment", "user"),
    [
        ({"MYSQL_ROOT_PASSWORD": "ad min"}, "root"),
        ({"MARIADB_ROOT_PASSWORD_FILE": "file:ad min"}, "root"),
        ({"FILE__MYSQL_ROOT_PASSWORD": "file:ad min"}, "root"),
        ({"MARIADB_ROOT_USER": "open", "MYSQL_ROOT_PASSWORD": "only for other hosts"}, "open"),
    ],
)
def test_every_database_of_mariadb_is_counted(mariadb, environment, user):
    assert mariadb.login(environment) == {"user": user, "scope": "all", "folder": str(mariadb.folder / "data")}
    assert mariadb.rows(environment) == MARIADB_TABLES


@pytest.mark.parametrize(
    ("engine", "environment", "tables"),
    [
        ("postgres", {"POSTGRES_USER": "wiki", "POSTGRES_PASSWORD": "own", "POSTGRES_DATABASE": "wiki"}, POSTGRES_TABLES),
        ("mariadb", {"MARIADB_RANDOM_ROOT_PASSWORD": "1", "MARIADB_USER": "wiki", "MARIADB_PASSWORD_FILE": "file:own"}, MARIADB_TABLES),
    ],
)
def test_without_an_administrator_the_own_database_is_counted_and_dumped(request, tmp_path, engine, environment, tables):
    server = request.getfixturevalue(engine)
    assert server.login(environment)["scope"] == "own"
    assert server.rows(environment) == {table: rows for table, rows in tables.items() if table.startswith("wiki")}
    assert server.restore(server.dump(environment, tmp_path)) == "restored"


@pytest.mark.parametrize(("engine", "message"), [("postgres", "password authentication failed"), ("mariadb", "Access denied for user 'root'")])
def test_refused_login_has_the_message_of_the_server(request, engine, message):
    with pytest.raises(Unreachable) as refusal:
        request.getfixturevalue(engine).rows({"POSTGRES_PASSWORD": "wrong", "MYSQL_ROOT_PASSWORD": "wrong"})
    assert message in refusal.value.why


@pytest.mark.parametrize("engine", ["postgres", "mariadb"])
def test_only_a_whole_and_valid_dump_is_restored(request, tmp_path, engine):
    server = request.getfixturevalue(engine)
    dump = server.dump({"POSTGRES_PASSWORD": "ad'min", "MYSQL_ROOT_PASSWORD": "ad min"}, tmp_path)
    assert b"orders" in dump
    assert server.restore(dump) == "restored"
    assert server.restore(dump[:-50], size=len(dump)) == "the dump did not arrive whole"
    assert "ERROR" in server.restore(dump + b"INSERT INTO missing VALUES (1);\n")
