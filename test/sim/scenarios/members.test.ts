/** Membership changes while a replica is quarantined. */
import { describe, expect, it, vi } from 'vitest';
import { groupId, type ReplicaId } from '../../../src/common/ids.js';
import { BUSY_MACHINE_MS, Stage } from './stage.js';

vi.setConfig({ testTimeout: BUSY_MACHINE_MS });

const GROUP = groupId(1);

const replicaOn = (stage: Stage, id: number) => {
  const replica = stage.node(id).running?.host?.replicas.get(GROUP);
  if (replica === undefined) throw new Error(`node ${id} has no replica`);
  return replica;
};

/** Asks `leader` to demote the replica on node `id` to a learner. */
function demote(stage: Stage, leader: number, id: number): ReplicaId {
  const { self } = replicaOn(stage, id);
  const steps = [{ op: 'add-learner', replica: self }] as const;
  const change = { kind: 'change', steps, autoLeave: true } as const;
  const { running } = stage.node(leader);
  running?.process.later(0, 'conf change', () => void running.host?.changeMembers(GROUP, change));
  return self;
}

describe('a replica demoted while quarantined', () => {
  it('learns of the demotion from the snapshot that repairs it', async () => {
    const stage = await Stage.open();
    stage.cluster.wishes.order(GROUP);
    await stage.lead(1);
    await stage.set('k', 'one');
    await stage.rest();
    const { running } = stage.node(3);
    running?.process.later(0, 'quarantine', () => running.host?.quarantine.add(GROUP, 'scenario'));
    await stage.until('the replica is quarantined', () => replicaOn(stage, 3).quarantined);
    const replica = demote(stage, 1, 3);
    await stage.until('the replica is repaired', () => !replicaOn(stage, 3).quarantined);
    await stage.rest();
    for (const id of [1, 2, 3]) {
      expect(replicaOn(stage, id).view().members).toMatchObject({ learners: [replica] });
    }
  });
});
