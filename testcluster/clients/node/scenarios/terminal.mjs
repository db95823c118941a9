// @ts-check
import { spawn } from "node:child_process";
import { once } from "node:events";

// drizzle-kit asks only at a terminal whether a column was renamed.
const terminal = "data:text/javascript,process.stdin.isTTY=process.stdout.isTTY=true;process.stdin.setRawMode=()=>{}";

/** The keys that select the second item of a menu. */
export const second = "\x1b[B\r";

/**
 * converse runs Node.js as at a terminal, and types the keys of each answer in turn when its text has appeared.
 * @param {string[]} args @param {Record<string, string>} env @param {Record<string, string>} answers
 */
export async function converse(args, env, answers) {
  const child = spawn(process.execPath, ["--import", terminal, ...args], { env: { ...process.env, ...env } });
  const pending = Object.entries(answers);
  let output = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.on("data", (text) => {
      output += text;
      if (pending.length === 0 || !output.includes(pending[0][0])) return;
      child.stdin.write(pending[0][1]);
      pending.shift();
      if (pending.length === 0) child.stdin.end();
    });
  }
  const [code] = await once(child, "close");
  return { code, output };
}
