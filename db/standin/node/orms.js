"use strict";
// Knex and Sequelize use a Database as if it were a file. These are their habits for which a cluster needs more.
const { rmdirSync } = require("node:fs");
const { dirname } = require("node:path");

const TRUNCATION = /^DELETE FROM (`[^;]+`); (DELETE FROM `sqlite_sequence` WHERE `name` = '[^';]+');$/;

/** Knex numbers each connection of its pool. @param {object} connection */
const belongsToKnex = (connection) => "__knexUid" in connection;

/** Sequelize opens a connection for each transaction, and stores its id there. @param {object} connection */
const belongsToSequelize = (connection) => "uuid" in connection;

/**
 * forgetsRollback reports whether the owner of a connection sends no ROLLBACK after a failed COMMIT. The later writes
 * of Knex would never be committed, and Sequelize would keep the write lock.
 * @param {object} connection
 */
const forgetsRollback = (connection) => belongsToKnex(connection) || belongsToSequelize(connection);

/**
 * truncate runs the two statements that Sequelize sends as one for truncate({ restartIdentity: true }). It returns
 * undefined for any other SQL.
 * @param {import("./session.js").Session} session @param {string} sql
 */
function truncate(session, sql) {
  const [, table, restart] = TRUNCATION.exec(sql) ?? [];
  if (!table) return undefined;
  // Both are queued at once, so that no later call comes between them. A table that keeps its rows keeps its counter.
  const deleted = session.all(`DELETE FROM ${table}`, []);
  const restarted = session.call("execute", `${restart} AND NOT EXISTS (SELECT 1 FROM ${table})`).catch((error) => {
    if (!error.message.includes("no such table: sqlite_sequence")) throw error; // no table has a counter
  });
  return Promise.all([deleted, restarted]).then(() => deleted);
}

/**
 * removeDirectoryOf removes the empty directories, such as http:, that Sequelize creates when it opens a URL.
 * @param {string} url
 */
function removeDirectoryOf(url) {
  for (let directory = dirname(url); /^https?:/.test(directory); directory = dirname(directory)) {
    try {
      rmdirSync(directory);
    } catch {
      return; // another program has opened the URL, or the directory has a content
    }
  }
}

exports.forgetsRollback = forgetsRollback;
exports.removeDirectoryOf = removeDirectoryOf;
exports.truncate = truncate;
