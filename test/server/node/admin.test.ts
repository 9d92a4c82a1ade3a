/** The topology version and the health probe. */
import { expect, it } from 'vitest';
import { RkvError } from '../../../src/common/errors.js';
import { LeaderCache } from '../../../src/raftstore/leader-cache.js';
import { type AdminDeps, createAdmin } from '../../../src/server/node/admin.js';
import { newMetadata } from '../../cluster/metadata/support.js';
import { manualClock } from '../../support/manual-clock.js';

it('an isolated node reports topology version 0 until it reconnects', () => {
  const clock = manualClock();
  const heartbeats = { majorityAlive: true, onClockTrusted: () => undefined };
  const admin = createAdmin({
    clusterId: 'c',
    clock,
    raftStore: { leaders: new LeaderCache(), heartbeats },
    meta: { metadata: { nodes: [], shards: [] }, watch: (changed: () => void) => changed() },
  } as unknown as AdminDeps);
  const before = admin.topology().version;
  expect(before).toBeGreaterThan(0);
  heartbeats.majorityAlive = false;
  expect(admin.topology().version).toBe(0);
  heartbeats.majorityAlive = true;
  expect(admin.topology().version).toBe(before);
});

it.each([
  [true, 'OUTCOME_UNKNOWN'],
  [false, 'FULL'],
])(
  'a failed probe reports a full disk as the cause (accepts appends: %s)',
  async (takesAppends, code) => {
    const execute = (_request: unknown, done: (response: RkvError) => void) =>
      done(new RkvError('OUTCOME_UNKNOWN', 'the deadline passed'));
    const admin = createAdmin({
      clock: manualClock(),
      node: 1,
      raftStore: {
        leaders: new LeaderCache(),
        heartbeats: { onClockTrusted: () => undefined },
        health: { acceptsAppends: takesAppends },
      },
      meta: { metadata: newMetadata(), watch: () => undefined },
      router: { execute },
    } as unknown as AdminDeps);
    await expect(admin.probe(1000)).rejects.toMatchObject({ code });
  },
);
