// @ts-check
// For a file, @libsql/sqlite3 needs the package sqlite3, which downloads a library when it is installed. This module
// gives libsql the part of that interface which Knex and Sequelize use.

import Native from "libsql";

export class Database {
  /** @param {string} path @param {number} _mode @param {(error: null) => void} opened */
  constructor(path, _mode, opened) {
    this.filename = path;
    this.db = new Native(path);
    this.db.exec("PRAGMA foreign_keys=off"); // the default of sqlite3
    setImmediate(opened, null);
  }

  /** @param {string} sql @param {any[]} rest */
  all(sql, ...rest) {
    const done = rest.pop() ?? ((/** @type {unknown} */ error) => { if (error) throw error; });
    const args = rest[0] ?? [];
    try {
      const statement = this.db.prepare(sql);
      const values = Object.values(args).map((value) => (value instanceof Date ? Number(value) : value));
      if (statement.columns().length > 0) setImmediate(done.bind({}), null, statement.all(values));
      else {
        const { changes, lastInsertRowid: lastID } = statement.run(values);
        setImmediate(done.bind({ changes, lastID }), null, []);
      }
    } catch (error) {
      setImmediate(done.bind({}), error);
    }
  }

  run = this.all;

  /** @param {() => void} work */
  serialize(work) {
    work();
  }

  close() {
    this.db.close();
  }
}
