/** What a node tells its clients of who leads. */
import { expect, it } from 'vitest';
import { RkvError } from '../../../src/common/errors.js';
import { LeaderCache } from '../../../src/raftstore/leader-cache.js';
import { type AdminDeps, createAdmin } from '../../../src/server/node/admin.js';
import { newMetadata } from '../../cluster/metadata/support.js';
import { manualClock } from '../../support/manual-clock.js';

it('a node that is cut off says so by version 0, and counts on afterwards', () => {
  const clock = manualClock();
  const beats = { hearsMajority: true, whenTimeIsKnown: () => undefined };
  const admin = createAdmin({
    clusterId: 'c',
    clock,
    host: { leaders: new LeaderCache(), beats },
    meta: { metadata: { nodes: [], shards: [] }, watch: (changed: () => void) => changed() },
  } as unknown as AdminDeps);
  const before = admin.topology().version;
  expect(before).toBeGreaterThan(0);
  beats.hearsMajority = false;
  expect(admin.topology().version).toBe(0);
  beats.hearsMajority = true;
  expect(admin.topology().version).toBe(before);
});

it.each([
  [true, 'OUTCOME_UNKNOWN'],
  [false, 'FULL'],
])('a probe that fails says so when the disk is the reason: %s', async (takesAppends, code) => {
  const execute = (_request: unknown, done: (answer: RkvError) => void) =>
    done(new RkvError('OUTCOME_UNKNOWN', 'the deadline passed'));
  const admin = createAdmin({
    clock: manualClock(),
    node: 1,
    host: {
      leaders: new LeaderCache(),
      beats: { whenTimeIsKnown: () => undefined },
      duties: { takesAppends },
    },
    meta: { metadata: newMetadata(), watch: () => undefined },
    router: { execute },
  } as unknown as AdminDeps);
  await expect(admin.probe(1000)).rejects.toMatchObject({ code });
});
