import type { DataSource, DataSourceOptions } from "typeorm";

type FileOptions = Extract<DataSourceOptions, { type: "better-sqlite3" }>;

/** Replaces `new DataSource()`. The default of `url` is RSQLD_URL. */
export function dataSource(options?: Partial<FileOptions> & { url?: string }): DataSource;
