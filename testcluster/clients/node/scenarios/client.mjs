// @ts-check
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { createClient } from "@libsql/client";

/** @typedef {"file" | "cluster"} Side */

/** Client controls the process of an application, which has a connection to a file and one to the cluster. */
export class Client {
  /** @param {string} name @param {string[]} command @param {import("./nodes.mjs").Cluster} cluster */
  constructor(name, [program, ...args], cluster) {
    const [adapter, variant = ""] = name.split("+"), database = name.replace("+", "-");
    const dir = join(cluster.dir, database), path = join(dir, "truth.sqlite");
    const { url } = cluster, authToken = cluster.createDatabase(database);
    mkdirSync(dir);
    this.name = name;
    /** The error of the last call. */
    this.error = "";
    this.targets = {
      file: { url: `file:${path}`, address: `file:${path}`, path, dir, variant },
      cluster: { url, address: `${url}?authToken=${authToken}`, user: database, authToken, dir, variant },
    };
    this.process = spawn(program, [...args, adapter], { stdio: ["pipe", "inherit", "inherit", "pipe"] });
    const answers = /** @type {import("node:stream").Readable} */ (this.process.stdio[3]);
    this.answers = createInterface(answers)[Symbol.asyncIterator]();
  }

  /** @param {Side} side @param {string} call @param {object} [args] @returns {Promise<string>} */
  async call(side, call, args) {
    this.process.stdin?.write(JSON.stringify({ side, call, target: this.targets[side], ...args }) + "\n");
    const line = await this.answers.next();
    assert.ok(!line.done, "the application has exited");
    const { value, error = "" } = JSON.parse(line.value);
    this.error = error;
    return value;
  }

  /** @param {string} want @param {Side} side @param {string} call @param {object} [args] */
  async expect(want, side, call, args) {
    const got = await this.call(side, call, args);
    assert.equal(got, want, `${call} on the ${side}: got ${got}, want ${want}. ${this.error}`);
  }

  /** @param {string} want @param {string} call @param {object} [args] */
  async both(want, call, args) {
    await this.expect(want, "file", call, args);
    await this.expect(want, "cluster", call, args);
  }

  /** query executes a statement on a further connection. @param {Side} side @param {string} sql */
  async query(side, sql) {
    const db = createClient({ url: this.targets[side].address });
    return (await db.execute(sql).finally(() => db.close())).rows.map((row) => ({ ...row }));
  }

  /** compare executes a statement on both sides, and returns its equal rows. @param {string} sql */
  async compare(sql) {
    const [want, got] = await Promise.all([this.query("file", sql), this.query("cluster", sql)]);
    assert.deepEqual(got, want);
    return want;
  }

  async compareTables() {
    await this.compare("SELECT * FROM account ORDER BY id");
    return this.compare("SELECT * FROM entry ORDER BY id");
  }
}
