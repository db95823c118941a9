import type { DataSource, DataSourceOptions } from "typeorm";

type FileOptions = Extract<DataSourceOptions, { type: "better-sqlite3" }>;

/** Replaces `new DataSource()`. A `database` wins over `url`, and without both it uses RSQLD_URL. */
export function dataSource(options?: Partial<FileOptions> & { url?: string }): DataSource;
