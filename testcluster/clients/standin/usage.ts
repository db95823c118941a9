// A program that tsc checks against the declarations of the package. It is not run.
import sqlite3, { Database } from "@rsqld/sqlite3";
import client from "@rsqld/sqlite3/knex";
import { dialect } from "@rsqld/sqlite3/kysely";
import { dataSource } from "@rsqld/sqlite3/typeorm";
import knex from "knex";
import { Kysely } from "kysely";

const db: Database = new (sqlite3.verbose().Database)("shop.db", sqlite3.OPEN_READWRITE, (error) => error?.code);
db.run("insert into t values (?, ?)", 1, "a", function (error) { return error?.errno ?? this.lastID + this.changes; });
db.run("delete from t").run("delete from t where id = ?", [1]);
db.get<{ id: number }>("select * from t", (error, row) => error ?? row.id.toFixed());
db.all<{ id: number }>("select * from t where id = $id", { $id: 1 }, (error, rows) => error ?? rows[0].id.toFixed());
db.each<{ id: number }>("select * from t", (_, row) => row.id.toFixed(), (_, count) => count.toFixed());
db.each<{ id: number }>("select * from t where id > ?", [1], (_, row) => row.id.toFixed());
db.prepare("select ?", (error) => error?.message).bind(1).all((_, rows) => rows.length).finalize();
const library: sqlite3.sqlite3 = sqlite3;
new library.Statement(db, library.VERSION).finalize().close();
// @ts-expect-error SQL is a string.
db.exec(1);

knex({ client, useNullAsDefault: true });
new Kysely<{ t: { id: number } }>({ dialect: dialect({ url: "http://127.0.0.1:4000" }) });
await dataSource({ entities: [], migrations: [] }).initialize();
