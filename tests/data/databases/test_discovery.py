"""Only a server with data of its own is a database, and the plan can correct the guess."""

import pytest

from portkey_migrate.apps.workloads.members import Workload
from portkey_migrate.core.cluster.programs import Program
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import App
from portkey_migrate.core.model.plan import DatabaseSettings
from portkey_migrate.data.databases.servers import engine_of, read_databases


def container(image, folder="/data", name="main", **fields):
    return {"name": name, "image": image, "volumeMounts": [{"name": "data", "mountPath": folder}], **fields}


@pytest.mark.parametrize(
    ("image", "engine"),
    [
        ("postgres:17", "postgres"),
        ("registry.example:5000/bitnami/postgresql:16@sha256:00", "postgres"),
        ("postgis/postgis", "postgres"),
        ("pgautoupgrade/pgautoupgrade:17-alpine", "postgres"),
        ("lscr.io/linuxserver/mariadb", "mariadb"),
        ("percona/percona-server:8.4", "mariadb"),
        ("percona/percona-server-mongodb", ""),
        ("quay.io/prometheuscommunity/postgres-exporter:v0.17.1", ""),
        ("prom/mysqld-exporter", ""),
        ("prodrigestivill/postgres-backup-local", ""),
        ("zabbix/zabbix-server-mysql", ""),
        ("xwiki:lts-postgres-tomcat", ""),
    ],
)
def test_image_names_the_engine(image, engine):
    assert engine_of(Program(container(image), {})) == engine


@pytest.mark.parametrize(
    ("found", "pods", "engine"),
    [
        (container("yobasystems/alpine-mariadb", "/var/lib/mysql"), {}, "mariadb"),
        (container("postgres", args=["-c", "max_connections=200"]), {}, "postgres"),
        (container("postgres", command=["sh", "-c", "sleep 5; exec docker-entrypoint.sh postgres"]), {}, "postgres"),
        (container("postgres", command=["sh", "-c", "while true; do pg_dump -U postgres >/data/dump; sleep 3600; done"]), {}, ""),
        (container("postgres"), {"restartPolicy": "OnFailure"}, ""),
        (container("postgres"), {"volumes": [{"name": "data", "emptyDir": {}}]}, ""),
    ],
)
def test_only_a_running_server_with_a_volume_is_a_database(found, pods, engine):
    assert engine_of(Program(found, pods)) == engine


PASSWORD = [{"name": "MYSQL_ROOT_PASSWORD", "valueFrom": {"secretKeyRef": {"name": "db", "key": "password"}}}]
STORE = container("registry.example/store", "/var/lib/mysql", "store", env=PASSWORD)


@pytest.mark.parametrize(
    ("containers", "engines"),
    [
        ([STORE], ["mariadb"]),
        ([container("registry.example/store", "/var/lib/postgresql/data", ports=[{"containerPort": 5432}])], ["postgres"]),
        ([container("registry.example/shop", env=PASSWORD)], [""]),
        ([container("registry.example/files", "/var/lib/mysql")], [""]),
        ([STORE | {"command": ["crond"]}], [""]),
        ([STORE, container("mysql")], ["", "mariadb"]),
        ([STORE, STORE | {"name": "agent"}], ["mariadb", ""]),
    ],
)
def test_server_with_another_image_name_is_known_by_its_volume_and_its_settings(containers, engines):
    assert [engine_of(Program(found, {"containers": containers})) for found in containers] == engines


def databases(stated):
    containers = [container("registry.example/store", name="store"), container("mysql", name="old"), container("busybox", name="tools")]
    workload = Workload("StatefulSet", "shop", {"metadata": {"name": "db"}, "spec": {"template": {"spec": {"containers": containers}}}})
    app = App("shop", "copy", (), 0, 0, databases={place: DatabaseSettings(engine) for place, engine in stated.items()})
    return {database.container: database.engine for database in read_databases(app, [workload])}


@pytest.mark.parametrize(
    ("stated", "engines"),
    [
        ({}, {"old": "mariadb"}),
        ({"db": "none"}, {}),
        ({"db": "postgres"}, {"old": "postgres"}),
        ({"db/store": "postgres", "db/old": "none"}, {"store": "postgres"}),
    ],
)
def test_plan_corrects_the_guess(stated, engines):
    assert databases(stated) == engines


def test_misspelled_database_is_refused():
    with pytest.raises(Blocked, match="names the database bd, but the app has db/store, db/old, db/tools"):
        databases({"bd": "none"})
