// @ts-check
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

/** @type {import("../contract.mjs").Open} */
export async function open({ url, authToken, variant }) {
  /** @param {Function[]} migrations */
  const connect = (...migrations) => new DataSource({
    type: "better-sqlite3", entities, migrations, statementCacheSize: variant === "cache" ? undefined : 0,
    database: ":memory:", // TypeORM takes any other name for a path, and creates its directory
    driver: function () { return new Database(url, /** @type {object} */ ({ authToken })); },
  }).initialize();
  const db = await connect();
  return {
    ...statements(db.manager),
    accounts: () => db.getRepository("account").find({ order: { id: "ASC" } }),
    transaction: (work) => db.transaction((tx) => work(statements(tx))),
    async migrate(version) {
      const tool = await connect(migration(version));
      await tool.runMigrations().finally(() => tool.destroy());
    },
  };
}
