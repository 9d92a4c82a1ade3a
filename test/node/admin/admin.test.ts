/** The topology version and the health probe. */
import { expect, it } from 'vitest';
import type { ClusterContext } from '../../../src/cluster/context.js';
import type { Router } from '../../../src/cluster/router/types.js';
import { RkvError } from '../../../src/common/errors.js';
import { createAdmin } from '../../../src/node/admin/admin.js';
import { LeaderCache } from '../../../src/raftstore/leader-cache.js';
import { newMetadata } from '../../cluster/metadata/support.js';
import { manualClock } from '../../support/manual-clock.js';

const adminOf = (cluster: object, router: object = {}) =>
  createAdmin(cluster as ClusterContext, router as Router, {} as never, {} as never);

it('an isolated node reports topology version 0 until it reconnects', () => {
  const clock = manualClock();
  const heartbeats = { quorumAlive: true, onClockTrusted: () => undefined };
  const admin = adminOf({
    clusterId: 'c',
    clock,
    raftStore: { leaders: new LeaderCache(), heartbeats },
    meta: { metadata: { nodes: [], shards: [] }, watch: (changed: () => void) => changed() },
  });
  const before = admin.topology().version;
  expect(before).toBeGreaterThan(0);
  heartbeats.quorumAlive = false;
  expect(admin.topology().version).toBe(0);
  heartbeats.quorumAlive = true;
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
    const admin = adminOf(
      {
        clock: manualClock(),
        node: 1,
        raftStore: {
          leaders: new LeaderCache(),
          heartbeats: { onClockTrusted: () => undefined },
          health: { acceptsAppends: takesAppends },
        },
        meta: { metadata: newMetadata(), watch: () => undefined },
      },
      { execute },
    );
    await expect(admin.probe(1000)).rejects.toMatchObject({ code });
  },
);
