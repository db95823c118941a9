import { after } from "node:test";
import { Cluster } from "../node/scenarios/nodes.mjs";

/** start returns a cluster behind a balancer that can cut requests, and a function that returns a new database. */
export async function start() {
  const cluster = new Cluster();
  after(() => cluster.stop());
  await cluster.start();
  let count = 0;
  return { cluster, newURL: () => `${cluster.url}?authToken=${cluster.createDatabase(`db${++count}`)}` };
}

/** call resolves to the value of a callback, or for run() to its `this`. */
export const call = (target, method, ...args) => new Promise((resolve, reject) => {
  target[method](...args, function (error, value) {
    if (error) reject(error);
    else resolve(method === "run" ? this : value);
  });
});

/** outcome resolves to "ok", or to the code of the error. */
export const outcome = (promise) => promise.then(() => "ok", (error) => error.code);

/** column returns the first column of a query. */
export const column = async (db, sql) => (await call(db, "all", sql)).map((row) => Object.values(row)[0]);
