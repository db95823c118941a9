import type { Knex } from "knex";

/** The `client` of Knex. Its `connection.filename` is a URL or a file of RSQLD_FILES. The default is RSQLD_URL. */
declare const Client: typeof Knex.Client;
export = Client;
