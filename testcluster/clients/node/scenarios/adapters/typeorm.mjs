// @ts-check
import { dataSource } from "@rsqld/sqlite3/typeorm";
import { DataSource, EntitySchema, TableColumn } from "typeorm";
import { migration } from "../contract.mjs";

/** @param {string} name @param {Record<string, import("typeorm").EntitySchemaColumnOptions>} columns */
const entity = (name, columns) =>
  new EntitySchema({ name, columns: { id: { type: "integer", primary: true }, ...columns } });

const entities = [
  entity("account", { balance: { type: "integer" } }),
  entity("entry", { account: { type: "integer" } }),
  entity("document", {
    id: { type: "integer", primary: true, generated: true },
    label: { type: "text" }, body: { type: "text" }, data: { type: "blob" },
  }),
];

/** @param {import("typeorm").EntityManager} db @returns {import("../contract.mjs").Statements} */
const statements = (db) => ({
  add: (id, by) => db.increment("account", { id }, "balance", by),
  log: (id) => db.insert("entry", { id, account: 1 }),
});

/** TypeORM rebuilds the table itself to change a column. @param {number} version */
const migrationOf = (version) => class {
  name = `Version${1e12 + version}`;

  /** @param {import("typeorm").QueryRunner} runner */
  async up(runner) {
    if (version === 1) for (const sql of migration(1)) await runner.query(sql);
    else {
      const balance = new TableColumn({ name: "balance", type: "integer", isNullable: true, default: version });
      await runner.changeColumn("account", "balance", balance);
    }
    if (version === 3) await runner.renameColumn("account", "name", "title");
  }

  async down() {}
};

/** @type {import("../contract.mjs").Open} */
export async function open({ address, path }) {
  const db = path ? new DataSource({ type: "better-sqlite3", database: path, entities })
    : dataSource({ url: address, entities });
  await db.initialize();
  return {
    ...statements(db.manager),
    accounts: () => db.manager.find("account", { order: { id: "ASC" } }),
    store: (document) => db.manager.save("document", { ...document }),
    documents: (label) => db.getRepository("document").find({ where: { label }, order: { id: "ASC" } }),
    transaction: (work) => db.transaction((tx) => work(statements(tx))),
    migrate(version) {
      db.migrations.push(new (migrationOf(version))());
      return db.runMigrations();
    },
  };
}
