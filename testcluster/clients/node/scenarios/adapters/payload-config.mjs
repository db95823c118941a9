// @ts-check
import { join } from "node:path";
import { sqliteAdapter } from "@payloadcms/db-sqlite";
import { buildConfig } from "payload";
import { nameColumn } from "../contract.mjs";

/** @param {import("../contract.mjs").Target} target @param {number} version */
export const configOf = ({ url, authToken, dir, variant }, version) => buildConfig({
  secret: "scenarios",
  telemetry: false,
  typescript: { autoGenerate: false },
  logger: { options: { level: "error" } },
  db: sqliteAdapter({
    client: { url, authToken },
    migrationDir: join(dir, "migrations"),
    transactionOptions: variant === "transactions" ? {} : undefined,
  }),
  collections: [
    {
      slug: "account", timestamps: false,
      fields: [{ name: nameColumn(version), type: "text" }, { name: "balance", type: "number", defaultValue: version }],
    },
    {
      slug: "entry", timestamps: false,
      fields: [
        { name: "number", type: "number", unique: true },
        { name: "account", type: "relationship", relationTo: "account" }, // ON DELETE SET NULL
      ],
    },
  ],
});

// The processes that migrate read this export.
const { TARGET, SCHEMA_VERSION } = process.env;
export default TARGET && configOf(JSON.parse(TARGET), Number(SCHEMA_VERSION));
