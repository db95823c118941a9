// Opens a database by a name with each client, and stores the name of that client in the table t.
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { parentPort, workerData } from "node:worker_threads";
import sqlite3 from "@rsqld/sqlite3";
import client from "@rsqld/sqlite3/knex";
import { dialect } from "@rsqld/sqlite3/kysely";
import { dataSource } from "@rsqld/sqlite3/typeorm";
import knex from "knex";
import { Kysely, sql } from "kysely";
import { Sequelize } from "sequelize";

const ignore = () => {};

export const clients = {
  async go(name, text) {
    const { stdout } = await promisify(execFile)(process.env.GO_PROGRAM, ["open", "sqlite3", name ?? "", text]);
    if (stdout !== "1") throw new Error(stdout);
  },
  sqlite3: (name, text) => new Promise((resolve, reject) => {
    new sqlite3.Database(name, ignore).run(text, (error) => (error ? reject(error) : resolve()));
  }),
  async knex(filename, text) {
    const db = knex({ client, connection: { filename }, useNullAsDefault: true, log: { warn: ignore } });
    await db.raw(text).finally(() => db.destroy());
  },
  sequelize: (storage, text) =>
    new Sequelize({ dialect: "sqlite", dialectModule: sqlite3, storage, logging: false }).query(text),
  kysely: (url, text) => sql.raw(text).execute(new Kysely({ dialect: dialect({ url }) })),
  typeormURL: async (url, text) => (await dataSource({ url }).initialize()).query(text),
  typeormDatabase: async (database, text) =>
    (await dataSource({ url: process.env.RSQLD_URL, database }).initialize()).query(text),
  typeormSetOptions: async (database, text) =>
    (await dataSource({ url: process.env.RSQLD_URL }).setOptions({ database }).initialize()).query(text),
  typeormCopy: async (url, text) => (await dataSource({ ...dataSource({ url }).options }).initialize()).query(text),
  typeormSetLater: async (database, text) => (await dataSource().initialize()).setOptions({ database }).query(text),
};

/** useAll returns the message of each client's error, or "". */
export async function useAll(name) {
  const messages = {};
  for (const [client, use] of Object.entries(clients)) {
    messages[client] = await Promise.try(use, name, `INSERT INTO t VALUES ('${client}') RETURNING 1`)
      .then(() => "", (error) => error.stderr || error.message);
  }
  return messages;
}

if (parentPort) parentPort.postMessage(await useAll(workerData));
else if (import.meta.main) console.log(JSON.stringify(await useAll(process.argv[2])));
