// @ts-check
import { EntitySchema, MikroORM } from "@mikro-orm/libsql";
import { nameColumn } from "../contract.mjs";

/** @param {import("../contract.mjs").Target} target @param {number} version */
async function connect({ url, path, authToken }, version) {
  const id = { type: "integer", primary: true };
  /** @type {EntitySchema<any>} */
  const Account = new EntitySchema({ name: "Account", properties: {
    id, [nameColumn(version)]: { type: "text", nullable: true }, balance: { type: "integer", default: version },
  } });
  /** @type {EntitySchema<any>} */
  const Entry = new EntitySchema({ name: "Entry", properties: {
    id, account: { kind: "m:1", entity: () => Account, fieldName: "account", deleteRule: "cascade" },
  } });
  const orm = await MikroORM.init({ dbName: path ?? url, password: authToken, entities: [Account, Entry] });
  return { orm, Account, Entry };
}

/** @type {import("../contract.mjs").Open} */
export async function open(target) {
  let { orm, Account, Entry } = await connect(target, 1);
  /** @param {() => typeof orm.em} manager @returns {import("../contract.mjs").Statements} */
  const statements = (manager) => ({
    log: (id) => manager().insert(Entry, { id, account: 1 }),
    async add(id, amount) {
      const em = manager();
      (await em.findOneOrFail(Account, { id })).balance += amount;
      await em.flush();
    },
  });
  return {
    ...statements(() => orm.em.fork()),
    accounts: () => orm.em.fork().findAll(Account, { orderBy: { id: "asc" } }),
    transaction: (work) => orm.em.fork().transactional((tx) => work(statements(() => tx))),
    async migrate(version) {
      await orm.close();
      ({ orm, Account, Entry } = await connect(target, version));
      await orm.schema.update();
    },
  };
}
