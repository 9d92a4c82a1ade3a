/** Preconditions for removing a node. */
import { describe, expect, it } from 'vitest';
import type { ClusterContext } from '../../../src/cluster/context.js';
import type { PeerClient } from '../../../src/cluster/peers/peer-rpc.js';
import type { MonoMs } from '../../../src/common/time.js';
import { removeNode } from '../../../src/node/admin/remove-node.js';
import { META_GROUP } from '../../../src/shard/ids.js';

type Lifecycle = 'serving' | 'draining';

/**
 * Fakes node 1, which is removing node 2. `roles` are node 2's roles in the metadata group on
 * successive polls. Node 1's local metadata may show a stale lifecycle.
 */
function cluster(
  lifecycle: Lifecycle,
  roles: readonly ('voter' | 'learner')[],
  {
    localLifecycle = lifecycle,
    epochs = [3],
  }: { localLifecycle?: Lifecycle; epochs?: readonly number[] } = {},
) {
  const proposed: unknown[] = [];
  let now = 0;
  let polls = 0;
  let statusCalls = 0;
  const metadataWith = (known: Lifecycle) => ({
    nodes: [{ id: 2, lifecycle: known }],
    shards: [{ id: 5, membersEpoch: 3 }],
  });
  const replica = {
    read: ({ done }: { done(response: unknown): void }) => done({ kind: 'not-leader' }),
    get descriptor() {
      const role = roles[Math.min(polls++, roles.length - 1)];
      return { members: [{ node: 2, role, outgoing: null }] };
    },
  };
  const deps = {
    clock: {
      monotonic: () => now as MonoMs,
      after(ms: number, run: () => void) {
        now += ms;
        queueMicrotask(run);
      },
    },
    node: 1,
    raftStore: {
      node: 1,
      replicas: new Map([[META_GROUP, replica]]),
      leaders: { get: () => 3 },
      heartbeats: { isAlive: () => true },
    },
    meta: { metadata: metadataWith(localLifecycle) },
    peers: {
      forward: (...[, , , done]: Parameters<PeerClient['forward']>) =>
        done({ kind: 'reply', reply: 0 }),
      metadata: async () => metadataWith(lifecycle),
      // Node 2's view of shard 5 on successive calls.
      async status() {
        const membersEpoch = epochs[Math.min(statusCalls++, epochs.length - 1)];
        return { groups: [{ group: 5, membersEpoch, members: [{ node: 2 }] }] };
      },
    },
    metaClient: {
      async propose(command: unknown) {
        proposed.push(command);
        return { ok: true, changed: true };
      },
    },
  } as unknown as ClusterContext;
  return { deps, proposed };
}

describe('removeNode', () => {
  it('waits until the node is no longer a metadata voter', async () => {
    const { deps, proposed } = cluster('draining', ['voter', 'voter', 'learner']);
    await removeNode(deps, 2, 1_000);
    expect(proposed).toEqual([{ op: 'remove-node', node: 2 }]);
  });

  it('uses the latest metadata, not the local copy', async () => {
    const { deps, proposed } = cluster('draining', ['learner'], { localLifecycle: 'serving' });
    await removeNode(deps, 2, 1_000);
    expect(proposed).toHaveLength(1);
  });

  it('waits while the node has an unreported replica', async () => {
    const passing = cluster('draining', ['learner'], { epochs: [4, 4, 3] });
    await removeNode(passing.deps, 2, 1_000);
    expect(passing.proposed).toHaveLength(1);
    const staying = cluster('draining', ['learner'], { epochs: [4] });
    await expect(removeNode(staying.deps, 2, 1_000)).rejects.toMatchObject({
      code: 'NOT_READY',
      message: 'node 2 has just received a replica of shard 5',
    });
    expect(staying.proposed).toEqual([]);
  });

  it('fails while the node votes or serves', async () => {
    const voting = cluster('draining', ['voter']);
    await expect(removeNode(voting.deps, 2, 1_000)).rejects.toMatchObject({ code: 'NOT_READY' });
    const serving = cluster('serving', ['learner']);
    await expect(removeNode(serving.deps, 2, 1_000)).rejects.toMatchObject({
      exitCode: 7,
      details: { hint: 'rkv node drain 2' },
    });
    expect([...voting.proposed, ...serving.proposed]).toEqual([]);
  });
});
