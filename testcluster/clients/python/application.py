"""The Python clients of docs/clients.md, as a process like ../node/scenarios/application.mjs."""

import hashlib
import json
import os
import sqlite3
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

import libsql_client
import sqlalchemy as sa
import turso_serverless as dbapi
from alembic.migration import MigrationContext
from alembic.operations import Operations

Execute = Callable[..., Any]


def migration(version: int) -> list[str]:
    name = "name" if version < 3 else "title"
    columns = f"id integer primary key, {name} text, balance integer default {version}"
    if version == 1:
        return [f"create table account({columns})",
                "create table entry(id integer primary key, account references account on delete cascade)"]
    return [f"create table rebuilt({columns})", "insert into rebuilt select * from account", "drop table account",
            "alter table rebuilt rename to account"]


def connect(target: dict[str, str]) -> Any:
    if "path" in target:
        return sqlite3.connect(target["path"])
    return dbapi.connect(target["url"], auth_token=target["authToken"])


class DBAPI:
    def __init__(self, target: dict[str, str]) -> None:
        self.db = connect(target)

    @contextmanager
    def transaction(self) -> Iterator[Execute]:
        try:
            yield self.db.execute
            self.db.commit()
        except Exception:
            self.db.rollback()
            raise

    def migrate(self, version: int) -> None:
        with self.transaction() as execute:
            execute("begin")
            for sql in migration(version):
                execute(sql)


class SQLAlchemy:
    def __init__(self, target: dict[str, str]) -> None:
        version = connect(target).execute("select sqlite_version()").fetchone()[0]
        dbapi.sqlite_version_info = tuple(map(int, version.split(".")))
        dbapi.Binary = bytes
        dbapi.Connection.create_function = lambda *args, **kwargs: None
        self.engine = sa.create_engine("sqlite://", module=sqlite3 if "path" in target else dbapi,
                                       creator=lambda: connect(target), poolclass=sa.QueuePool)

    @contextmanager
    def transaction(self) -> Iterator[Execute]:
        with self.engine.begin() as connection:
            yield connection.exec_driver_sql

    def migrate(self, version: int) -> None:
        with self.engine.begin() as connection:
            op = Operations(MigrationContext.configure(connection))
            if version == 1:
                op.create_table("account", sa.Column("id", sa.Integer, primary_key=True), sa.Column("name", sa.Text),
                                sa.Column("balance", sa.Integer, server_default="1"))
                op.create_table("entry", sa.Column("id", sa.Integer, primary_key=True),
                                sa.Column("account", sa.Integer, sa.ForeignKey("account.id", ondelete="CASCADE")))
                return
            with op.batch_alter_table("account") as table:
                table.alter_column("balance", server_default=str(version))
                if version == 3:
                    table.alter_column("name", new_column_name="title")


class LibsqlClient:
    """A client that sends a transaction at once, and other statements alone."""

    def __init__(self, target: dict[str, str]) -> None:
        db = libsql_client.create_client_sync(target["url"], auth_token=target.get("authToken"))
        self.execute, self.batch = db.execute, db.batch

    @contextmanager
    def transaction(self) -> Iterator[Execute]:
        statements = []
        yield lambda sql, args: statements.append((sql, args))
        self.batch(statements)

    def migrate(self, version: int) -> None:
        self.batch([(sql, ()) for sql in migration(version)])


Client = DBAPI | SQLAlchemy | LibsqlClient

CLIENTS: dict[str, Callable[[dict[str, str]], Client]] = {
    "dbapi": DBAPI, "libsql-client": LibsqlClient, "sqlalchemy": SQLAlchemy}


def send(**answer: str) -> None:
    os.write(3, json.dumps(answer).encode() + b"\n")


def pause() -> None:
    send(value="paused")
    if json.loads(sys.stdin.readline())["call"] != "continue":
        raise RuntimeError("abandoned")


def use_documents(execute: Execute, request: dict[str, Any]) -> str:
    store, find = "insert into document values (null, ?, ?, ?)", "select body, data from document where label = ?"
    if request["call"] == "find":
        rows = list(execute(find + " order by id", (request["label"],)))
        content = b"".join(row[0].encode() + row[1] for row in rows)
        return f"{len(rows)} rows, {hashlib.sha256(content).hexdigest()}"
    if request["call"] == "copy":
        [row] = execute(find, (request["from"],))
        execute(store, (request["label"], row[0], row[1]))
    else:
        execute(store, (request["label"], request["body"], bytes.fromhex(request["hex"])))
    return "done"


def work(execute: Execute, request: dict[str, Any]) -> str:
    add, log = "update account set balance = balance + ? where id = ?", "insert into entry values (?, 1)"
    if request["call"] in ("store", "find", "copy"):
        return use_documents(execute, request)
    if request["call"] == "read":
        return ",".join(str(row[0]) for row in execute("select balance from account order by id"))
    if request["call"] == "log":
        execute(log, (request["entry"],))
        return "done"
    execute(add, (-10, 1))
    if request.get("before") == "a statement":
        pause()
    execute(log, (request["entry"],))
    execute(add, (10, 2))
    if request.get("before") == "COMMIT":
        pause()
    return "done"


def call(db: Client, request: dict[str, Any]) -> str:
    if isinstance(db, LibsqlClient) and request["call"] != "transfer":
        return work(db.execute, request)
    with db.transaction() as execute:
        return work(execute, request)


def main() -> None:
    connections: dict[str, Client] = {}
    for request in map(json.loads, sys.stdin):
        side, value = request["side"], "done"
        try:
            if request["call"] == "open":
                connections[side] = CLIENTS[sys.argv[1]](request["target"])
            elif request["call"] == "migrate":
                connections[side].migrate(request["version"])
            else:
                value = call(connections[side], request)
            send(value=value)
        except Exception as error:
            send(value="failed", error=repr(error))


main()
