// @ts-check
import { readFileSync } from "node:fs";
import Database from "libsql";
import { DataSource, EntitySchema, Table, TableColumn } from "typeorm";

const key = /** @type {const} */ ({ type: "integer", primary: true });
const entities = [["account", "balance"], ["entry", "account"]]
  .map(([name, column]) => new EntitySchema({ name, columns: { id: key, [column]: { type: "integer" } } }));

/** @param {number} version */
const migration = (version) => class {
  name = `Version170000000000${version}`;

  /** @param {import("typeorm").QueryRunner} runner */
  async up(runner) {
    const id = { name: "id", type: "integer", isPrimary: true };
    const balance = new TableColumn({ name: "balance", type: "integer", default: version });
    if (version === 3) await runner.renameColumn("account", "name", "title");
    if (version > 1) return runner.changeColumn("account", "balance", balance);
    const name = { name: "name", type: "text", isNullable: true };
    await runner.createTable(new Table({ name: "account", columns: [id, name, balance] }));
    const parent = { referencedTableName: "account", referencedColumnNames: ["id"], onDelete: "CASCADE" };
    await runner.createTable(new Table({
      name: "entry", columns: [id, { name: "account", type: "integer" }],
      foreignKeys: [{ columnNames: ["account"], ...parent }],
    }));
  }
};

/** @param {import("typeorm").EntityManager} manager @returns {import("../contract.mjs").Statements} */
const statements = (manager) => ({
  add: (id, amount) => manager.increment("account", { id }, "balance", amount),
  // TypeORM writes numbers into the text, which would then differ each time.
  log: (id) => manager.insert("entry", { id: String(id), account: 1 }),
});

/** The set-up in the manual. It depends on TypeORM's private fields, so the scenarios execute those very lines. */
const setUp = readFileSync(new URL("../../../../../docs/clients.md", import.meta.url), "utf8")
  .split(/^## /m).filter((section) => section.startsWith("TypeORM\n")).join("")
  .split("\n").filter((line) => line.startsWith("    ") && !line.startsWith("    import ")).join("\n");

/** @type {(...names: unknown[]) => DataSource} */
const create = /** @type {any} */ (new Function("Database", "DataSource", "url", "authToken", "entities", `${setUp}
  return db;`));

/** @type {import("../contract.mjs").Open} */
export async function open({ url, authToken, variant }) {
  const cache = variant === "cache" ? { statementCacheSize: undefined } : {};
  /** @param {Function[]} migrations */
  const connect = (...migrations) => {
    class Configured extends DataSource {
      /** @param {any} options */
      constructor(options) {
        super({ ...options, ...cache, migrations });
      }
    }
    return create(Database, Configured, url, authToken, entities).initialize();
  };
  const db = await connect();
  return {
    ...statements(db.manager),
    accounts: () => db.getRepository("account").find({ order: { id: "ASC" } }),
    // If a nested transaction is lost, its ROLLBACK TO fails. TypeORM recovers from that only with the set-up.
    transaction: (work) => db.transaction((outer) =>
      (variant === "nested" ? outer.transaction((inner) => work(statements(inner))) : work(statements(outer)))),
    async migrate(version) {
      const tool = await connect(migration(version));
      await tool.runMigrations().finally(() => tool.destroy());
    },
  };
}
