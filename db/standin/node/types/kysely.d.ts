import type { Dialect } from "kysely";

/** Returns the `dialect` of Kysely. The default of `url` is RSQLD_URL. */
export function dialect(options?: { url?: string }): Dialect;
