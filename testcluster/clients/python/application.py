"""The Python clients of docs/python.md, as a process like ../node/scenarios/application.mjs."""

import json
import os
import sqlite3
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

import sqlalchemy as sa
import turso_serverless as dbapi
from alembic.migration import MigrationContext
from alembic.operations import Operations

Execute = Callable[..., Any]


def connect(target: dict[str, str]) -> Any:
    if "path" in target:
        return sqlite3.connect(target["path"])
    return dbapi.connect(target["url"], auth_token=target["authToken"])


class DBAPI:
    def __init__(self, target: dict[str, str]) -> None:
        self.db = connect(target)

    @contextmanager
    def transaction(self) -> Iterator[Execute]:
        with self.db:
            yield self.db.execute

    def migrate(self, version: int) -> None:
        name = "name" if version < 3 else "title"
        columns = f"id integer primary key, {name} text, balance integer default {version}"
        with self.transaction() as execute:
            execute("begin")
            if version == 1:
                execute(f"create table account({columns})")
                execute("create table entry(id integer primary key, account references account on delete cascade)")
                return
            execute(f"create table rebuilt({columns})")
            execute("insert into rebuilt select * from account")
            execute("drop table account")
            execute("alter table rebuilt rename to account")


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


def send(**answer: str) -> None:
    os.write(3, json.dumps(answer).encode() + b"\n")


def pause() -> None:
    send(value="paused")
    if json.loads(sys.stdin.readline())["call"] != "continue":
        raise RuntimeError("abandoned")


def work(execute: Execute, request: dict[str, Any]) -> str:
    add, log = "update account set balance = balance + ? where id = ?", "insert into entry values (?, 1)"
    if request["call"] == "read":
        return ",".join(str(row[0]) for row in execute("select balance from account order by id").fetchall())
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


def main() -> None:
    connections: dict[str, DBAPI | SQLAlchemy] = {}
    for request in map(json.loads, sys.stdin):
        side, value = request["side"], "done"
        try:
            if request["call"] == "open":
                connections[side] = {"dbapi": DBAPI, "sqlalchemy": SQLAlchemy}[sys.argv[1]](request["target"])
            elif request["call"] == "migrate":
                connections[side].migrate(request["version"])
            else:
                with connections[side].transaction() as execute:
                    value = work(execute, request)
            send(value=value)
        except Exception as error:
            send(value="failed", error=repr(error))


main()
