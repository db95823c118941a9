"use strict";
// TypeORM opens a session for each call. Admission decides when such a session may begin its work.
const { AsyncLocalStorage } = require("node:async_hooks");
const { failure, unsupported } = require("./errors.js");

/** @import { Session } from "./session.js" */
/** @typedef {{session: Session, outer?: Caller}} Caller A transaction, and the one whose code has begun it. */

/** The sessions of each pool. A server refuses the 1,025th connection from one address. */
const PLACES = 64;
/** After how many idle milliseconds a transaction gives up its place, and a write stops waiting for it. */
const IDLE_PLACE = 1000, IDLE_CALLER = 5000;
/** Shorter pauses may add up to this many times as much, which lets a write wait as long as at a server by default. */
const PAUSES = 6;

/**
 * untilIdle resolves to false when the work of a session ends, and to true if it is idle for some time before that.
 * Shorter pauses add up, or a timer that uses a waiting transaction would keep it busy for ever.
 * @param {Session} session @param {number} limit @returns {Promise<boolean>}
 */
function untilIdle(session, limit) {
  const before = session.idle.total;
  return new Promise((resolve) => {
    let timer = setTimeout(check, limit);
    function check() {
      const { last, total } = session.idle, remaining = Math.min(limit - last, PAUSES * limit - (total - before));
      if (remaining <= 0) resolve(true);
      else timer = setTimeout(check, remaining);
    }
    session.finished.then(() => {
      clearTimeout(timer);
      resolve(false);
    });
  });
}

/** Pool admits some sessions at once, and the others in their order. */
class Pool {
  #free = PLACES;
  #waiting = /** @type {Function[]} */ ([]);

  /** An idle transaction loses its place, because it may wait for a call that needs one. @param {Session} session */
  async enter(session) {
    if (this.#free > 0) this.#free--;
    else await new Promise((resolve) => this.#waiting.push(resolve));
    untilIdle(session, IDLE_PLACE).then(() => {
      const next = this.#waiting.shift();
      if (next) next();
      else this.#free++;
    });
  }
}

/** Admission belongs to one data source. */
class Admission {
  // Reads have their own pool, because the holder of the write lock may wait for one.
  #readers = new Pool();
  #writers = new Pool();
  /** The transactions from whose code the running code descends. @type {AsyncLocalStorage<Caller>} */
  #callers = new AsyncLocalStorage();
  /** The end of the writes that have waited for their callers. @type {Promise<unknown>} */
  #backlog = Promise.resolve();
  /** The middle of the last time in which one of them has waited in vain for the write lock. */
  #lockedOut = -Infinity;

  /** noteTransaction marks the code that follows as a part of the session's transaction. @param {Session} session */
  noteTransaction(session) {
    let outer = this.#callers.getStore();
    while (outer && !outer.session.inTransaction) outer = outer.outer;
    this.#callers.enterWith({ session, outer });
  }

  /**
   * admit keeps a write back until its caller's transaction has ended. If that transaction waits for the write, the
   * write must fail, because it would outlast a rollback. It must not join the transaction either: it may be the write
   * of another request, which a timer or a queue has merely begun there.
   * @param {Session} session @param {boolean} isRead
   */
  async admit(session, isRead) {
    if (isRead) return this.#readers.enter(session);
    let hasWaited = false;
    for (let caller = this.#callers.getStore(); caller; caller = caller.outer) {
      if (caller.session === session || !caller.session.inTransaction) continue;
      hasWaited = true;
      if (await untilIdle(caller.session, IDLE_CALLER)) {
        throw unsupported("a write or a second transaction beside the idle transaction of its caller", "write " +
          "through the manager of that transaction, as with manager.withRepository() or event.manager, or keep " +
          "slow work out of the transaction; this statement was not executed");
      }
    }
    // The writes that have waited keep their order, and precede all later ones. Otherwise an old value could win.
    const earlier = this.#backlog, since = performance.now();
    if (hasWaited) this.#backlog = earlier.then(() => this.#turnOf(session));
    await earlier;
    // A write that has shared most of such a wait fails with it, or the time limits would add up.
    if (since < this.#lockedOut) throw failure("SQLITE_BUSY", "database is locked: this statement was not executed");
    return this.#writers.enter(session);
  }

  /** @param {Session} session */
  async #turnOf(session) {
    const start = performance.now();
    await untilIdle(session, IDLE_PLACE);
    if (session.wasLockedOut) this.#lockedOut = (start + performance.now()) / 2;
  }
}

exports.Admission = Admission;
