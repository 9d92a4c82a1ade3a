/** Mutants of the state machine and of the cluster clock. */

export const MACHINE_MUTANTS = [
  {
    name: 'no session de-duplication',
    edits: [
      {
        file: 'src/kv/apply/write.ts',
        find: '    if (known !== undefined) return known;\n  }\n',
        replace: '  }\n',
      },
      {
        file: 'src/kv/apply/write.ts',
        find: '  if (known !== undefined) return known;\n  const reply',
        replace: '  const reply',
      },
    ],
    caughtBy: [
      { file: 'test/sim/scenarios/sessions.test.ts', test: 'is asked again at the next leader' },
      { file: 'test/kv/sessions/sessions.test.ts', test: 'apply each request exactly once' },
    ],
  },
  {
    name: 'session mark ignored',
    edits: [
      {
        file: 'src/kv/sessions/sessions.ts',
        find: "return stamp.sequence < session.mark ? 'settled' : session;",
        replace: 'return session;',
      },
    ],
    caughtBy: [
      { file: 'test/sim/scenarios/sessions.test.ts', test: 'which settled it' },
      { file: 'test/kv/sessions/sessions.test.ts', test: 'refuse what lies below the mark' },
      { file: 'test/kv/sessions/sessions.test.ts', test: 'apply each request exactly once' },
      { seeds: 12, breaks: 'at most once' },
    ],
  },
  {
    name: 'expiry at read time',
    edits: [
      {
        file: 'src/kv/apply/keyspace.ts',
        find: 'return header.deadline !== null && header.deadline <= this.#time;',
        replace: 'return header.deadline !== null && header.deadline <= this.#now;',
      },
      {
        file: 'src/kv/reader.ts',
        find: '    const alone = call.wants.length === 1;\n',
        replace: '    const alone = call.wants.length === 1;\n    this.#rows.readAt(now);\n',
      },
    ],
    caughtBy: [
      { file: 'test/kv/expiry.test.ts', test: 'is the same for writes' },
      { seeds: 80, breaks: 'equal digests' },
    ],
  },
  {
    name: 'wall clock instead of cluster clock',
    edits: [
      {
        file: 'src/raftstore/cluster-clock.ts',
        find: 'const now = Math.floor(this.#clock.monotonic() + this.#offset);\n    if (now > this.#last) this.#last = now;\n    return this.#last as EpochMs;',
        replace: 'return this.#clock.wall();',
      },
    ],
    caughtBy: [
      { file: 'test/sim/scenarios/clocks.test.ts', test: "the leader's own included" },
      {
        file: 'test/raftstore/cluster-clock.test.ts',
        test: 'its own clock jumping back an hour',
      },
    ],
  },
];
