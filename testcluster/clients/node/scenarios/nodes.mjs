// @ts-check
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import { createServer, request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

const program = process.env.RSQLD ?? "";
if (!program) throw new Error("RSQLD is not set: run `make scenarios`");

/** @param {import("node:http").Server} server */
async function listen(server) {
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `127.0.0.1:${/** @type {import("node:net").AddressInfo} */ (server.address()).port}`;
}

async function freeAddress() {
  const free = createServer(), address = await listen(free);
  await once(free.close(), "close");
  return address;
}

/** Node is a process of rsqld. */
class Node {
  /** @type {import("node:child_process").ChildProcess | undefined} */
  process;

  /** @param {string} data @param {string} address */
  constructor(data, address) {
    this.data = data;
    this.address = address;
  }

  /** @param {string[]} args */
  async start(...args) {
    // Other load on the machine must cause no election.
    await this.run(...args, "--data", this.data, "--election-timeout=2s");
  }

  /** @param {string[]} args */
  async run(...args) {
    const log = openSync(`${this.data}.log`, "a");
    this.process = spawn(program, [...args, "--listen", this.address], { stdio: ["ignore", log, log] });
    await this.until("is ready", async () => (await fetch(`http://${this.address}/readyz`)).ok);
  }

  /** @param {NodeJS.Signals} signal */
  async kill(signal = "SIGKILL") {
    if (this.process?.kill(signal)) await once(this.process, "exit");
  }

  /** @param {string} what @param {() => Promise<unknown>} holds */
  async until(what, holds) {
    let cause;
    for (const end = Date.now() + 60_000; Date.now() < end; await sleep(100)) {
      if (await holds().catch((error) => { cause = error; })) return;
    }
    throw new Error(`waiting until the node ${what}:\n${readFileSync(`${this.data}.log`)}`, { cause });
  }
}

/** Cluster is three nodes behind a balancer that sends all requests to one of them, or behind `rsqld proxy`. */
export class Cluster {
  dir = mkdtempSync(join(tmpdir(), "rsqld-clients-"));
  url = "";
  /** The first one receives the requests. @type {Node[]} */
  nodes = [];
  /**
   * The next request whose body matches is answered as by a balancer whose node dies meanwhile.
   * @type {RegExp | undefined}
   */
  cut;
  /**
   * The next request whose body matches is executed, but its connection breaks before the answer.
   * @type {RegExp | undefined}
   */
  unanswered;
  #admin = "";
  /** @type {Node | undefined} */
  #proxy;
  #balancer = createServer({ keepAliveTimeout: 0 }, async (incoming, outgoing) => {
    const { method, headers, url } = incoming, body = await text(incoming);
    if (this.cut?.test(body)) {
      this.cut = undefined;
      outgoing.writeHead(502).end();
      return;
    }
    request(`http://${this.nodes[0].address}${url}`, { method, headers }, (answer) => {
      if (this.unanswered?.test(body)) {
        this.unanswered = undefined;
        answer.resume().on("end", () => outgoing.destroy());
        return;
      }
      answer.on("error", (error) => outgoing.destroy(error));
      answer.pipe(outgoing.writeHead(Number(answer.statusCode), answer.headers));
    }).on("error", (error) => outgoing.destroy(error)).end(body);
  });

  async start() {
    this.url = `http://${await listen(this.#balancer)}`;
    for (const name of ["n1", "n2", "n3"]) {
      const node = new Node(join(this.dir, name), await freeAddress());
      if (this.nodes.push(node) === 1) {
        await node.start();
        this.#admin = this.#run("user", "add", "operator", "--role", "admin");
      } else await node.start("--join", this.nodes[0].address, "--token", `@${this.dir}/n1/join-token`);
    }
    await this.nodes[0].until("has three voters", async () => (await this.#voters()).length === 3);
  }

  /** startProxy replaces the balancer. The proxy must find the other nodes itself. */
  async startProxy() {
    this.#proxy = new Node(join(this.dir, "proxy"), await freeAddress());
    await this.#proxy.run("proxy", this.nodes[0].address, this.#fingerprint);
    this.url = `http://${this.#proxy.address}`;
  }

  /** withoutProxy kills the proxy, and starts it again after some work. @param {() => Promise<unknown>} work */
  async withoutProxy(work) {
    await this.#proxy?.kill();
    try {
      await work();
    } finally {
      await this.#proxy?.run("proxy", this.nodes.map((node) => node.address).join(), this.#fingerprint);
    }
  }

  get #fingerprint() { return `--fingerprint=${this.#admin.split("_").at(-3)}`; }

  async stop() {
    await this.#proxy?.kill();
    this.#balancer.close().closeAllConnections();
    await Promise.all(this.nodes.map((node) => node.kill()));
    rmSync(this.dir, { recursive: true });
  }

  /** createDatabase follows docs/libsql.md, and returns the token of a user. @param {string} name */
  createDatabase(name) {
    this.#run("database", "create", name);
    return this.#run("user", "add", name, "--database", name);
  }

  /** @param {string} setting NAME=VALUE */
  set(setting) {
    this.#run("set", setting);
  }

  /** use directs the requests to the leader, or to a follower. @param {boolean} leads */
  async use(leads) {
    const leader = await this.#leader(), followers = this.nodes.filter((node) => node !== leader);
    this.nodes = leads ? [leader, ...followers] : [...followers, leader];
  }

  /** killLeader returns the killed node when the others have a new leader. */
  async killLeader() {
    const leader = await this.#leader();
    await leader.kill(); // first, so that the requests which it is serving break
    this.nodes = [...this.nodes.filter((node) => node !== leader), leader];
    await this.nodes[0].until("has a new leader", async () => (await this.#leader()) !== leader);
    return leader;
  }

  async #leader() {
    const address = (await this.#voters()).find((member) => member.leader)?.addr;
    const leader = this.nodes.find((node) => node.address === address);
    if (!leader) throw new Error("the cluster has no leader");
    return leader;
  }

  /** @returns {Promise<{addr: string, leader: boolean}[]>} */
  async #voters() {
    const headers = { Authorization: `Bearer ${this.#admin}` };
    const answer = await fetch(`http://${this.nodes[0].address}/nodes`, { headers });
    return Object.values(await answer.json()).filter((member) => member.voter);
  }

  /** @param {string[]} args */
  #run(...args) {
    const env = { ...process.env, RSQLD_ADDR: this.nodes[0].address, RSQLD_CRED: join(this.dir, "n1/admin.pem") };
    return execFileSync(program, args, { env, encoding: "utf8", stdio: "pipe" }).trim();
  }
}
