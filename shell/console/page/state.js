// The state of the cluster, now and in the last five minutes.

const keptTime = 5 * 60 * 1000;

/** States contains one immutable state for each frame: {t, members, nodes, lost}. Its events are those of all frames. */
export class States {
  all = [];
  events = [];
  #isPartitioned = false;

  get current() {
    return this.all.at(-1);
  }

  /** receive adds a message of the node. */
  receive(message) {
    if (message.history) {
      const known = this.all;
      this.all = [];
      for (const frame of message.history) this.#add(frame);
      this.all.push(...known);
      return;
    }
    const before = this.current;
    this.#add(message);
    if (message.full) this.events = [];
    if (before) this.#notePartition(before, this.current);
    if (message.events) this.events = [...this.events, ...message.events].sort((a, b) => a.at - b.at).slice(-500);
    while (this.all.length > 1 && this.current.t - this.all[0].t > keptTime) this.all.shift();
  }

  /** #notePartition tells of the end of a partition, which no single node knows. A restart is no partition. */
  #notePartition(before, now) {
    const [old, present] = [before, now].map(groups), isSplit = (group) => Object.values(group).includes(1);
    const sameNodes = String(Object.keys(old)) === String(Object.keys(present));
    if (this.#isPartitioned && sameNodes && !isSplit(present)) {
      const text = "The partition has healed: all running nodes reach each other.";
      this.events = [...this.events, { at: now.t, node: 0, kind: "note", text }];
    }
    this.#isPartitioned = isSplit(present) && (this.#isPartitioned || (sameNodes && !isSplit(old)));
  }

  #add(frame) {
    const before = frame.full ? undefined : this.current;
    const nodes = { ...before?.nodes };
    for (const report of frame.nodes ?? []) nodes[report.id] = report;
    const members = frame.members ?? before?.members ?? [];
    for (const id in nodes) if (!members.some((m) => m.id === Number(id)) && members.length) delete nodes[id];
    this.all.push({ t: frame.t, members, nodes, lost: frame.lost ?? before?.lost ?? {} });
  }

  /** at returns the state at a time. */
  at(time) {
    let low = 0, high = this.all.length - 1;
    while (low < high) {
      const middle = Math.ceil((low + high) / 2);
      if (this.all[middle].t <= time) low = middle;
      else high = middle - 1;
    }
    return this.all[low];
  }

  /** writesPerSecond returns the rate of writes in the two seconds before a state. */
  writesPerSecond(state) {
    const before = this.at(state.t - 2000);
    const seconds = (state.t - before.t) / 1000;
    if (seconds <= 0) return 0;
    let writes = 0;
    for (const id in state.nodes) writes += Math.max(0, state.nodes[id].writes - (before.nodes[id]?.writes ?? state.nodes[id].writes));
    return writes / seconds;
  }
}

/** describe returns what a state says about one member. */
export function describe(state, member) {
  const report = state.nodes[member.id];
  const lost = state.lost[member.id];
  const voters = configuration(state);
  return { ...member, report, lost, role: lost ? "unreachable" : report?.role ?? "connecting", voter: !voters.length || voters.includes(member.id) };
}

/** leader returns the report of the leader of the newest term, or undefined. */
export function leader(state) {
  return Object.values(state.nodes).filter((r) => r.role === "leader" && !state.lost[r.id]).sort((a, b) => b.term - a.term)[0];
}

/** configuration returns the ids of the voters, as the node in the newest term knows them. */
export function configuration(state) {
  return Object.values(state.nodes).sort((a, b) => b.term - a.term || b.applied - a.applied)[0]?.voters ?? [];
}

/** groups returns the sets of reachable nodes that can reach each other, as a map from the id to the number of its set. */
export function groups(state) {
  const reports = Object.values(state.nodes).filter((r) => !state.lost[r.id]);
  const group = {};
  let count = 0;
  const visit = (report) => {
    group[report.id] = count;
    for (const other of reports)
      if (group[other.id] === undefined && report.links.some((l) => l.to === other.id) && other.links.some((l) => l.to === report.id)) visit(other);
  };
  for (const report of reports) {
    if (group[report.id] !== undefined) continue;
    visit(report);
    count++;
  }
  return group;
}
