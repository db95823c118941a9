// @ts-check
// RSQLD_URLS contains the HTTP addresses of the nodes, separated by commas, and RSQLD_SECONDS how long to write.
if (!process.env.RSQLD_URLS) throw new Error("RSQLD_URLS is not set: run `make clients`");
export const urls = process.env.RSQLD_URLS.split(",");
export const writeMilliseconds = 1000 * Number(process.env.RSQLD_SECONDS);

/**
 * untilCommitted repeats a transaction that was rolled back because its leader was lost.
 * @template T @param {() => Promise<T>} transaction @returns {Promise<T>}
 */
export async function untilCommitted(transaction) {
  for (let attempt = 1; ; attempt++) {
    try {
      return await transaction();
    } catch (err) {
      const text = String(err) + String(/** @type {Error} */ (err).cause ?? "");
      if (attempt === 20 || !/NO_QUORUM|SQLITE_BUSY|SHUTTING_DOWN/.test(text)) throw err;
    }
  }
}
