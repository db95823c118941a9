// @ts-check
// By default Payload uses no transactions, and this adapter migrates with its files. The variant "transactions" sets
// transactionOptions, and lets Payload push the schema as in development.

import { symlinkSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { BasePayload } from "payload";
import { converse, second } from "../terminal.mjs";
import { configOf } from "./payload-config.mjs";

process.env.NODE_ENV = "production"; // or each start would push version 1

const push = `
  import { BasePayload } from "payload";
  import config from "./scenarios/adapters/payload-config.mjs";
  await new BasePayload().init({ config });
  process.exit();`;

/** @param {import("../contract.mjs").Target} target @param {number} version */
async function migrate(target, version) {
  const env = {
    NODE_ENV: "development", PAYLOAD_CONFIG_PATH: resolve("scenarios/adapters/payload-config.mjs"),
    TARGET: JSON.stringify(target), SCHEMA_VERSION: String(version),
  };
  /** @param {string[]} args @param {Record<string, string>} answers */
  async function run(args, answers = {}) {
    const { code, output } = await converse(args, env, answers);
    if (code !== 0) throw new Error(output);
  }
  if (target.variant === "transactions") {
    return run(["--input-type=module", "--eval", push], { "Is title column": second, "Accept warnings": "y" });
  }
  const command = "node_modules/payload/bin.js";
  if (target.path && version === 1) {
    // The generated files are modules that import packages.
    writeFileSync(join(target.dir, "package.json"), JSON.stringify({ type: "module" }));
    symlinkSync(resolve("node_modules"), join(target.dir, "node_modules"));
  }
  if (target.path) {
    const answers = { "Is title column": second, "Is name column": second }; // up, then down
    await run([command, "--disable-transpile", "migrate:create", `v${version}`], answers);
  }
  await run([command, "migrate"]);
}

/** @type {import("../contract.mjs").Open} */
export async function open(target) {
  const payload = await new BasePayload().init({ config: configOf(target, 1) });
  /** @param {Partial<import("payload").PayloadRequest>} [req] @returns {import("../contract.mjs").Statements} */
  const statements = (req) => ({
    async add(id, amount) {
      const { balance } = await payload.findByID({ collection: "account", id, req });
      await payload.update({ collection: "account", id, data: { balance: balance + amount }, req });
    },
    log: (number) => payload.create({ collection: "entry", data: { number, account: 1 }, req }),
  });
  return {
    ...statements(),
    accounts: async () => (await payload.find({ collection: "account", sort: "id" })).docs,
    migrate: (version) => migrate(target, version),
    async transaction(work) {
      const transactionID = await payload.db.beginTransaction();
      if (transactionID === null) return work(statements());
      try {
        await work(statements({ transactionID }));
        await payload.db.commitTransaction(transactionID);
      } catch (error) {
        await payload.db.rollbackTransaction(transactionID);
        throw error;
      }
    },
  };
}
