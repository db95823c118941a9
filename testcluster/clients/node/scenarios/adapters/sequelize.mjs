// @ts-check
// A rebuild runs with foreign keys off. On the cluster, the variant "transaction" leaves them on and uses a transaction.

import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { DataTypes, Sequelize } from "sequelize";
import * as file from "../sqlite3.mjs";

const remote = createRequire(import.meta.url)("@libsql/sqlite3");
const { INTEGER, TEXT } = DataTypes;

/** @type {import("../contract.mjs").Open} */
export async function open({ address, path, variant }) {
  const db = new Sequelize({
    dialect: "sqlite", dialectModule: path ? file : remote, storage: address, logging: false,
    dialectOptions: { mode: remote.OPEN_READWRITE }, // otherwise Sequelize creates the directory of its storage
    define: { timestamps: false, freezeTableName: true },
  });
  const Account = db.define("account", { balance: INTEGER }), Entry = db.define("entry", { account: INTEGER });
  /** @param {import("sequelize").Transaction} [transaction] @returns {import("../contract.mjs").Statements} */
  const statements = (transaction) => ({
    add: (id, by) => Account.increment("balance", { by, where: { id }, transaction }),
    log: (id) => Entry.create({ id, account: 1 }, { transaction }).catch((error) => Promise.reject(error.parent)),
  });
  return {
    ...statements(),
    accounts: () => Account.findAll({ order: ["id"] }),
    transaction: (work) => db.transaction((tx) => work(statements(tx))),
    async migrate(version) {
      const schema = db.getQueryInterface();
      const id = { type: INTEGER, primaryKey: true }, balance = { type: INTEGER, defaultValue: version };
      if (version === 1) {
        await schema.createTable("account", { id, name: TEXT, balance });
        const account = { type: INTEGER, references: { model: "account" }, onDelete: "CASCADE" };
        return schema.createTable("entry", { id, account });
      }
      /** @param {import("sequelize").Transaction} [transaction] */
      async function rebuild(transaction) {
        if (version === 3) await schema.renameColumn("account", "name", "title", { transaction });
        await schema.changeColumn("account", "balance", balance, { transaction });
      }
      if (variant === "transaction" && !path) {
        await assert.rejects(rebuild(), (error) => /have lost their parents/.test(Object(error).parent));
        await schema.dropTable("account_backup"); // the copy of the refused rebuild
        return db.transaction(rebuild);
      }
      await db.query("PRAGMA foreign_keys=off"); // Sequelize turns them on, and would empty entry in a file
      await rebuild();
      await db.query("PRAGMA foreign_keys=on");
    },
  };
}
