/**
 * Bugs that the simulator found on the way (docs/simulation.md, "What it found"): each row takes
 * the fix out of a copy again, and the simulator must find it again.
 */

export const REGRESSIONS = [
  {
    name: 'a cut-off node sets the cluster clock by its own',
    edits: [
      {
        file: 'src/raftstore/cluster-clock.ts',
        find: 'if (offsets.length * 2 <= nodes && nodes !== 2) return;',
        replace: 'if (!this.#trusted && offsets.length * 2 <= nodes && nodes !== 2) return;',
      },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/clocks.test.ts',
        test: 'lets nothing expire when that node leads',
      },
    ],
  },
  {
    name: 'a node that was away slews its clock for minutes',
    edits: [
      {
        file: 'src/raftstore/cluster-clock.ts',
        find: 'if (first && lead > 0) this.#offset += lead;',
        replace: 'if (first && lead > STEP_MS) this.#offset += lead;',
      },
      {
        // It would hear the time from who ran on.
        file: 'src/raftstore/cluster-clock.ts',
        find: 'this.#trusted ? [] : heard.flatMap(({ cluster }) => cluster ?? []);',
        replace: '[];',
      },
    ],
    caughtBy: [
      { file: 'test/sim/scenarios/clocks.test.ts', test: 'for some seconds gives deadlines' },
    ],
  },
  {
    name: 'of two clocks that disagree the one that lags is believed',
    edits: [
      {
        file: 'src/raftstore/cluster-clock.ts',
        find: 'return Math.max(lower, Math.min(upper, offset)) - offset;',
        replace: 'return Math.min(lower, upper) - offset;',
      },
    ],
    caughtBy: [
      { file: 'test/sim/scenarios/clocks.test.ts', test: 'while another node is down' },
      { file: 'test/raftstore/cluster-clock.test.ts', test: 'of two clocks that disagree' },
    ],
  },
  {
    name: 'a leader makes a deadline from a clock it does not trust',
    edits: [
      {
        file: 'src/raftstore/replica/pending-requests.ts',
        find: 'if (write !== pending.write && !this.#parts.host.clockTrusted()) {',
        replace: 'if (write !== pending.write && this.#parts.host.clusterNow() < 0) {',
      },
    ],
    caughtBy: [
      { file: 'test/sim/scenarios/clocks.test.ts', test: 'gives no deadline before it has heard' },
    ],
  },
  {
    name: 'a snapshot stream that breaks deletes what was installed',
    edits: [
      {
        file: 'src/raftstore/snapshot-manager.ts',
        find: '        if (broken !== null) {\n          await incoming.abort();\n          throw new Error(broken);\n        }\n',
        replace: '',
      },
      {
        file: 'src/raftstore/snapshot-manager.ts',
        find: '        if (!ending) incoming.abort().catch(() => undefined);\n',
        replace: '        incoming.abort().catch(() => undefined);\n',
      },
    ],
    caughtBy: [
      { file: 'test/sim/scenarios/snapshots.test.ts', test: 'keeps it when the stream breaks' },
      { seeds: 40, breaks: null },
    ],
  },
  {
    name: 'a snapshot is installed again after its shard has taken over another',
    edits: [
      {
        file: 'src/storage/store/node-state.ts',
        find: '      if (before) return before;\n',
        replace: '',
      },
      {
        file: 'src/server/node/storage.ts',
        find: 'log.write([done], false, () => undefined);',
        replace: 'void done;',
      },
    ],
    caughtBy: [
      { file: 'test/sim/scenarios/merges.test.ts', test: 'is not installed again after the merge' },
    ],
  },
  {
    name: 'rows that a split gave away go before it is on the disk',
    edits: [
      {
        file: 'src/storage/store/gc/span-gc.ts',
        find: 'async remove(pieces: readonly Piece[]): Promise<void> {\n    await this.wiring.flush();\n',
        replace: 'async remove(pieces: readonly Piece[]): Promise<void> {\n',
      },
      {
        file: 'src/storage/store/node-state.ts',
        find: '      await this.flush();\n',
        replace: '',
      },
    ],
    caughtBy: [
      { file: 'test/sim/scenarios/splits.test.ts', test: 'applies what came before it once more' },
      { file: 'test/storage/store/split.test.ts', test: 'that is dropped' },
    ],
  },
  {
    name: 'a new disk is let in before every shard has told where it lives',
    edits: [
      {
        file: 'src/cluster/membership/join-handler.ts',
        find: 'const untold = id === null ? null : await untoldOf(parts, id);',
        replace: 'const untold = null;',
      },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/replica-lifecycle.test.ts',
        test: 'that nobody else has heard of',
      },
    ],
  },
  {
    name: 'a lease is believed while ticks are missing',
    edits: [
      {
        file: 'src/raftstore/raft-store.ts',
        find: 'onTime: () => this.#ticker.exact,',
        replace: 'onTime: () => true,',
      },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/leases.test.ts',
        test: 'does not outlive a pause of the process',
      },
    ],
  },
  {
    name: 'a lease is promised from before a pause',
    edits: [
      {
        file: 'src/raftstore/raft-store.ts',
        find: '    if (this.#parts.limits.leaseReads) this.#ticker.catchUp();\n',
        replace: '',
      },
    ],
    caughtBy: [
      { file: 'test/sim/scenarios/leases.test.ts', test: 'is kept by who promises it right after' },
    ],
  },
];
