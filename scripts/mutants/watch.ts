import type { Detector, Mutant } from './mutant.js';

const detectors = (test: string): Detector[] => [
  { file: 'test/sim/scenarios/watch.test.ts', test },
  { seeds: 80, invariant: 'watch histories' },
];

/** Violations of the invariants in docs/internals/watch.md. */
export const WATCH_MUTANTS: readonly Mutant[] = [
  {
    name: 'watch: resuming repeats the last event',
    edits: [
      {
        file: 'src/kv/watch/history.ts',
        find: 'comparePositions(events[at]!, position) <= 0',
        replace: 'comparePositions(events[at]!, position) < 0',
      },
    ],
    caughtBy: detectors('continues in the middle of a transaction'),
  },
  {
    name: 'watch: events are lost in a restart or snapshot',
    edits: [{ file: 'src/kv/watch/history.ts', find: 'history.#setEvents(events);', replace: '' }],
    caughtBy: detectors('continues in the middle of a transaction'),
  },
  {
    name: 'watch: compaction leaves a silent gap',
    edits: [
      {
        file: 'src/kv/reads/watch.ts',
        find: 'comparePositions(start, compactedThrough) < 0',
        replace: 'false',
      },
    ],
    caughtBy: detectors('cancels a slow watcher'),
  },
];
