/** When a node may be taken out of the cluster for good. */
import { describe, expect, it } from 'vitest';
import { type RemoveNodeDeps, removeNode } from '../../../src/cluster/membership/remove-node.js';
import type { PeerClient } from '../../../src/cluster/peers/peer-rpc.js';
import { META_GROUP, type MonoMs } from '../../../src/common/ids.js';

type Duty = 'serving' | 'draining';

/**
 * Node 2 of three; `roles` are what it has in the meta group, look after look. Node 1 is asked,
 * whose own catalogue may show another duty.
 */
function cluster(
  duty: Duty,
  roles: readonly ('voter' | 'learner')[],
  { shown = duty, epochs = [3] }: { shown?: Duty; epochs?: readonly number[] } = {},
) {
  const proposed: unknown[] = [];
  let now = 0;
  let looks = 0;
  let asked = 0;
  const metadataWith = (known: Duty) => ({
    nodes: [{ id: 2, duty: known }],
    shards: [{ id: 5, membersEpoch: 3 }],
  });
  const replica = {
    read: ({ done }: { done(answer: unknown): void }) => done({ kind: 'not-leader' }),
    get descriptor() {
      const role = roles[Math.min(looks++, roles.length - 1)];
      return { members: [{ node: 2, role, outgoing: null }] };
    },
  };
  const parts = {
    clock: {
      monotonic: () => now as MonoMs,
      after(ms: number, run: () => void) {
        now += ms;
        queueMicrotask(run);
      },
    },
    node: 1,
    host: {
      node: 1,
      replicas: new Map([[META_GROUP, replica]]),
      leaders: { of: () => 3 },
      beats: { alive: () => true },
    },
    meta: { metadata: metadataWith(shown) },
    calls: {
      forward: (...[, , , done]: Parameters<PeerClient['forward']>) =>
        done({ kind: 'reply', reply: { kind: 'integer', value: 0n } }),
      metadata: async () => metadataWith(duty),
      // What node 2 knows of shard 5, look after look.
      async status() {
        const membersEpoch = epochs[Math.min(asked++, epochs.length - 1)];
        return { groups: [{ group: 5, membersEpoch, members: [{ node: 2 }] }] };
      },
    },
    metaClient: {
      async propose(command: unknown) {
        proposed.push(command);
        return { ok: true, changed: true };
      },
    },
  } as unknown as RemoveNodeDeps;
  return { parts, proposed };
}

describe('a node leaves for good', () => {
  it('when it votes no more: the others must be able to decide without it', async () => {
    const { parts, proposed } = cluster('draining', ['voter', 'voter', 'learner']);
    await removeNode(parts, 2, 1_000);
    expect(proposed).toEqual([{ op: 'remove-node', node: 2 }]);
  });

  it('as soon as the meta group says so, whatever the node that was asked has heard', async () => {
    const { parts, proposed } = cluster('draining', ['learner'], { shown: 'serving' });
    await removeNode(parts, 2, 1_000);
    expect(proposed).toHaveLength(1);
  });

  it('not while it has a shard that the catalogue does not know to be there', async () => {
    const passing = cluster('draining', ['learner'], { epochs: [4, 4, 3] });
    await removeNode(passing.parts, 2, 1_000);
    expect(passing.proposed).toHaveLength(1);
    const staying = cluster('draining', ['learner'], { epochs: [4] });
    await expect(removeNode(staying.parts, 2, 1_000)).rejects.toMatchObject({
      code: 'NOT_READY',
      message: 'node 2 has just got shard 5',
    });
    expect(staying.proposed).toEqual([]);
  });

  it('not while it votes, nor while it serves', async () => {
    const voting = cluster('draining', ['voter']);
    await expect(removeNode(voting.parts, 2, 1_000)).rejects.toMatchObject({ code: 'NOT_READY' });
    const serving = cluster('serving', ['learner']);
    await expect(removeNode(serving.parts, 2, 1_000)).rejects.toMatchObject({
      exitCode: 7,
      details: { hint: 'rkv node drain 2' },
    });
    expect([...voting.proposed, ...serving.proposed]).toEqual([]);
  });
});
