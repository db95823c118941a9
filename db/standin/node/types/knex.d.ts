import type { Knex } from "knex";

/** The `client` of Knex. Its `connection.filename` is a URL, by default RSQLD_URL. */
declare const Client: typeof Knex.Client;
export = Client;
