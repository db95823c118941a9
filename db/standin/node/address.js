"use strict";
// Decides which database a name means. A name that is not certain to mean one is an error, because tests open files and
// memory beside the real database, and empty them.
const { realpathSync } = require("node:fs");
const { basename, dirname, isAbsolute, join } = require("node:path");
const { fileURLToPath, pathToFileURL } = require("node:url");
const { failure, unsupported } = require("./errors.js");

/** The name that stands for RSQLD_URL. */
const DEFAULT_NAME = "rsqld";
const TOKENS = /rsqld_[^\s/]*_\w{20,}/g;

/** isAddress also recognizes a mistyped URL, which no error may show as the name of a file. @param {string} name */
function isAddress(name) {
  const scheme = /^\s*(\w[\w+]+):\//.exec(name)?.[1];
  return (scheme !== undefined && scheme !== "file") || name.includes("authToken=");
}

/** uriKey returns a parameter of a name such as file:shop.db?mode=ro. @param {string} name @param {string} key */
const uriKey = (name, key) => (name.startsWith("file:") ? URL.parse(name)?.searchParams.get(key) : undefined);

/**
 * located returns the absolute path of a file, with the links of its directories resolved.
 * @param {string} path @returns {string}
 */
function located(path) {
  const directory = dirname(path);
  try {
    return join(realpathSync.native(directory), basename(path));
  } catch (error) { // no file is opened, so the directory need not exist
    if (directory === path) throw error;
    return join(located(directory), basename(path));
  }
}

/** addressOfFile follows the rule of the replacements for Go, whose entries it skips. @param {string} file */
function addressOfFile(file) {
  const path = located(file), shown = path.replace(TOKENS, "TOKEN"), addresses = [];
  for (const entry of (process.env.RSQLD_FILES ?? "").split(/[;\n]/)) {
    const [, named, address] = /^(.+?)=(https?:.*|\$RSQLD_URL)$/.exec(entry.trim()) ?? [];
    if (named && isAbsolute(named) && located(named) === path) addresses.push(address);
  }
  if (addresses.length > 1) {
    throw failure("SQLITE_CANTOPEN", `RSQLD_FILES has several entries for the file ${shown}: keep one`);
  }
  if (addresses.length === 0) {
    const entry = `RSQLD_FILES='${shown.replaceAll("'", "'\\''")}=$RSQLD_URL'`;
    throw failure("SQLITE_CANTOPEN", `the file ${shown} has no database. Only if it stands for your real data, add ` +
      `its absolute path to this variable: ${entry}. Run a test as: rsqld demo -- env ${entry} PROGRAM`);
  }
  // The entry keeps the name of the variable, because neither single quotes nor a .env file expand it.
  return addresses[0] === "$RSQLD_URL" ? addressOf(DEFAULT_NAME) : addresses[0];
}

/** addressOf returns the URL of a database, or "" for a missing RSQLD_URL. @param {unknown} name @returns {string} */
function addressOf(name) {
  if (typeof name !== "string") {
    throw failure("SQLITE_CANTOPEN", `the name of the database is ${name === undefined ? name : "no string"}: set ` +
      "the variable that it comes from. Without the option, the program would use the real data of RSQLD_URL");
  }
  if (name === DEFAULT_NAME) return process.env.RSQLD_URL ?? "";
  if (name.includes("authToken=hidden-")) {
    throw failure("SQLITE_CANTOPEN", "the URL comes from the options of a data source, which hide its token: pass " +
      "the original URL");
  }
  if (isAddress(name)) return name;
  if (name === "" || /^(file:)?:memory:/.test(name) || uriKey(name, "mode") === "memory") {
    throw unsupported("a database in memory, or one without a name", "name a file with an entry in RSQLD_FILES");
  }
  return addressOfFile(name.startsWith("file:") ? fileURLToPath(new URL(name, pathToFileURL("./"))) : name);
}

/**
 * checkOptions refuses a URL in place of the options of an adapter, which would then use RSQLD_URL.
 * @param {unknown} options
 */
function checkOptions(options) {
  if (Object(options) !== options || options instanceof URL) {
    throw failure("SQLITE_MISUSE", "the options are no plain object: pass the address as { url }");
  }
}

exports.DEFAULT_NAME = DEFAULT_NAME;
exports.addressOf = addressOf;
exports.checkOptions = checkOptions;
exports.isAddress = isAddress;
exports.uriKey = uriKey;
