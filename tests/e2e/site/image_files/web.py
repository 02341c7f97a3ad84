#!/usr/bin/python3
"""The app of all cases, on port 8080. Its environment says what it is.

    POST /...      saves a new id, and answers with it once it is on the disk: in $FILE, in $SQLITE, or in PostgreSQL at $DATABASE_URL
    GET /ids       lists the saved ids
    GET /healthz   answers 200; with READY=db only while the database answers
    GET /call      asks the address in $CALL
    GET /...       repeats the path and $SAYS

Each answer names the node in $NODE_NAME. After SIGTERM the app serves for $DRAIN seconds more.
"""

import json
import os
import signal
import sqlite3
import threading
import time
import urllib.request
import uuid
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

setting = os.environ.get


class TextFile:
    def __init__(self, path):
        self.path = Path(path)
        self.path.touch()

    def save(self, key):
        with self.path.open("a") as file:
            file.write(key + "\n")
            file.flush()
            os.fsync(file.fileno())

    def keys(self):
        return self.path.read_text().split()


class Sqlite:
    def __init__(self, path):
        self.database = sqlite3.connect(path, check_same_thread=False, isolation_level=None)
        self.database.executescript("pragma journal_mode=wal; pragma synchronous=full; create table if not exists ids (id text primary key)")

    def save(self, key):
        self.database.execute("insert into ids values (?)", (key,))

    def keys(self):
        return [key for (key,) in self.database.execute("select id from ids")]


class Postgres:
    def __init__(self, url):
        self.url = url

    def run(self, statement, *values):
        import psycopg2

        with closing(psycopg2.connect(self.url, connect_timeout=10)) as connection, connection, connection.cursor() as cursor:
            cursor.execute("create table if not exists ids (id text primary key)")
            cursor.execute(statement, values)
            return [key for (key,) in cursor]

    def save(self, key):
        self.run("insert into ids values (%s) returning id", key)

    def keys(self):
        return self.run("select id from ids")


STORES = {"FILE": TextFile, "SQLITE": Sqlite, "DATABASE_URL": Postgres}
store = next((kind(setting(variable)) for variable, kind in STORES.items() if setting(variable)), None)
store_lock = threading.Lock()


class Handler(BaseHTTPRequestHandler):
    def answer(self):
        if store and self.command == "POST":
            key = uuid.uuid4().hex
            with store_lock:
                store.save(key)
            return {"id": key}
        if store and (self.path.endswith("/ids") or (self.path == "/healthz" and setting("READY") == "db")):
            with store_lock:
                return {"ids": store.keys()}
        if self.path == "/call":
            with urllib.request.urlopen(setting("CALL"), timeout=20) as reply:  # noqa: S310 - the case sets the address
                return {"called": json.load(reply)["node"]}
        return {"path": self.path, "says": setting("SAYS")}

    def do_GET(self):
        try:
            status, content = 200, self.answer()
        except Exception as error:  # noqa: BLE001 - the user sees every failure as status 500
            status, content = 500, {"error": f"{type(error).__name__}: {error}"}
        body = json.dumps({"node": setting("NODE_NAME"), **content}).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_GET  # noqa: N815 - http.server calls this name

    def log_message(self, *_arguments):
        pass


server = ThreadingHTTPServer(("", 8080), Handler)
threading.Thread(target=server.serve_forever, daemon=True).start()
terminated = threading.Event()
signal.signal(signal.SIGTERM, lambda *_arguments: terminated.set())
terminated.wait()
time.sleep(float(setting("DRAIN", "0.2")))
