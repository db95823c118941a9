// @ts-check
// The process of one client. It reads a call from each line of its input, and answers on descriptor 3. A transfer may
// answer "paused" first, and then reads whether to continue. ../../python/application.py does the same.

import { writeSync } from "node:fs";
import { createInterface } from "node:readline";
import { digest } from "./contract.mjs";

/** @type {{open: import("./contract.mjs").Open}} */
const { open } = await import(`./adapters/${process.argv[2]}.mjs`);
const lines = createInterface(process.stdin)[Symbol.asyncIterator]();
const send = (/** @type {unknown} */ answer) => writeSync(3, JSON.stringify(answer) + "\n");

async function receive() {
  const { done, value } = await lines.next();
  return done ? process.exit() : JSON.parse(value);
}

async function pause() {
  send({ value: "paused" });
  if ((await receive()).call !== "continue") throw new Error("abandoned");
}

/** @type {Record<string, Awaited<ReturnType<typeof open>>>} */
const connections = {};
for (;;) {
  const { side, call, target, version, entry, before, label, body, hex, from } = await receive();
  const db = connections[side];
  try {
    let value = "done";
    if (call === "open") connections[side] = await open(target);
    else if (call === "migrate") await db.migrate(version);
    else if (call === "read") value = (await db.accounts()).map((row) => row.balance).join();
    else if (call === "log") await db.log(entry);
    else if (call === "store") await db.store({ label, body, data: Buffer.from(hex, "hex") });
    else if (call === "find") value = digest(await db.documents(label));
    else if (call === "copy") {
      const [original] = await db.documents(from);
      await db.store({ label, body: original.body, data: original.data });
    } else {
      await db.transaction(async (tx) => {
        await tx.add(1, -10);
        if (before === "a statement") await pause();
        await tx.log(entry);
        await tx.add(2, 10);
        if (before === "COMMIT") await pause();
      });
    }
    send({ value });
  } catch (error) {
    send({ value: "failed", error: `${error} ${Object(error).cause ?? ""}` });
  }
}
