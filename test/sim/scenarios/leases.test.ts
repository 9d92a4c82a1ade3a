/** Deposed leaders must not serve stale lease reads. */
import { describe, expect, it, vi } from 'vitest';
import { RkvError } from '../../../src/common/errors.js';
import { type GroupId, groupId } from '../../../src/common/ids.js';
import { keyBucket } from '../../../src/common/shard/slot.js';
import type { Replica } from '../../../src/raftstore/replica/replica.js';
import { askMerge, tellMeta } from '../merging.js';
import { type Attempt, command, told } from './caller.js';
import { BUSY_MACHINE_MS, eachDraw, type Scene, Stage } from './stage.js';

vi.setConfig({ testTimeout: BUSY_MACHINE_MS });

const SHARD = groupId(1);
const OTHER = groupId(2);
const ELECTION_MS = 2_000;

const open = (scene: Scene = {}): Promise<Stage> =>
  Stage.open({
    ...scene,
    options: { leaseReads: true, electionMs: ELECTION_MS, ...scene.options },
  });

const replicaOf = (stage: Stage, id: number, group = SHARD): Replica | undefined =>
  stage.node(id).running?.host?.replicas.get(group);

const leads = (stage: Stage, id: number): boolean => replicaOf(stage, id)?.view().role === 'leader';

const leaseRead = (stage: Stage, id: number, key = 'k'): Attempt =>
  stage.begin(command('get', key), stage.node(id), null, { kind: 'lease' });

/** The read must be pending, have failed, or return the latest value. */
function mustBeNew({ answer }: Attempt, value: string): void {
  if (answer !== null && !(answer instanceof RkvError)) expect(told(answer)).toBe(value);
}

describe('a lease', () => {
  it('does not outlive a pause of the process that holds it', async () => {
    const stage = await open();
    await stage.lead(1);
    await stage.set('k', 'one');
    expect(await stage.answerTo(leaseRead(stage, 1))).toBe('one');
    stage.cutOff(1);
    const { process } = stage.node(1).running ?? {};
    process?.pause();
    await stage.until('another leads', () => leads(stage, 2) || leads(stage, 3));
    await stage.set('k', 'two', [], stage.node(2));
    const read = leaseRead(stage, 1);
    process?.resume(true);
    await stage.pass(100);
    mustBeNew(read, 'two');
    stage.joinAgain(1);
    await stage.rest();
  });

  it('is honored by a follower that grants it right after a pause, despite delayed ticks', async () => {
    const stage = await open();
    await stage.lead(1);
    await stage.set('k', 'one');
    const [one, three] = [stage.node(1).id, stage.node(3).id];
    stage.cluster.network.cut(one, three);
    stage.cluster.network.cut(three, one);
    const { process } = stage.node(2).running ?? {};
    process?.pause();
    await stage.pass(ELECTION_MS);
    const holds = (): boolean => replicaOf(stage, 1)?.raft.hasValidLease() === true;
    expect(holds()).toBe(false);
    process?.resume(true);
    await stage.until('node 2 has renewed the lease', holds, 200);
    stage.cutOff(1);
    const candidate = stage.node(3).running;
    candidate?.process.later(0, 'campaign', () => {
      replicaOf(stage, 3)?.raft.campaign();
      candidate.host?.scheduler.wake(SHARD);
    });
    await stage.until('another leads', () => leads(stage, 2) || leads(stage, 3));
    await stage.set('k', 'two', [], stage.node(3));
    const read = leaseRead(stage, 1);
    await stage.pass(100);
    mustBeNew(read, 'two');
    stage.joinAgain(1);
    await stage.rest();
  });
});

/**
 * A counter in the upper half of the buckets, so that a split or merge moves it to another shard.
 */
const KEY = Array.from({ length: 20 }, (_, i) => `key ${i}`).find(
  (key) => keyBucket(Buffer.from(key)) >= 128,
) as string;

const countOf = ({ answer }: Attempt): number =>
  answer === null || answer instanceof RkvError ? 0 : Number(told(answer));

const COUNTED_MS = 2_000;

function handOver(stage: Stage, group: GroupId, from: number, to: number): void {
  const { running } = stage.node(from);
  const node = stage.node(to).id;
  running?.process.later(0, 'transfer', () => running.host?.transferLeader(group, node));
}

/**
 * Increments through node 2 while sending lease reads to the partitioned node 1. No read may return
 * less than a value acknowledged before it started.
 */
async function askOldLeader(stage: Stage): Promise<void> {
  const writes: Attempt[] = [];
  const reads: { readonly read: Attempt; readonly least: number }[] = [];
  const most = (): number => Math.max(0, ...writes.map(countOf));
  const until = stage.cluster.timeline.now + COUNTED_MS;
  while (stage.cluster.timeline.now < until) {
    reads.push({ read: leaseRead(stage, 1, KEY), least: most() });
    writes.push(stage.begin(command('incr', KEY, '1'), stage.node(2)));
    await stage.pass(10);
  }
  for (const { read, least } of reads) {
    if (countOf(read) > 0) expect(countOf(read)).toBeGreaterThanOrEqual(least);
  }
  expect(most()).toBeGreaterThan(1);
  stage.joinAgain(1);
  await stage.rest();
}

describe('a former leader serves no stale lease read', () => {
  it('after its shard is merged into one with a different leader', async () => {
    await eachDraw(2, async (draw) => {
      const stage = await open({ draw, options: { shards: 2 } });
      await stage.lead(2);
      await stage.set(KEY, '1');
      handOver(stage, OTHER, 2, 1);
      await stage.until('node 1 leads the source', () => stage.leader(OTHER)?.id === 1);
      askMerge(stage.cluster, SHARD, OTHER);
      const isMerged = () => replicaOf(stage, 2)?.descriptor.range.last === 255;
      await stage.until("the target's leader has applied the merge", isMerged);
      // Node 1 has frozen the source but has not seen the merge commit.
      expect(replicaOf(stage, 1, OTHER)?.descriptor.pact.kind).toBe('frozen');
      stage.cutOff(1);
      await askOldLeader(stage);
    });
  });

  it('after leadership of a new split child is transferred', async () => {
    await eachDraw(2, async (draw) => {
      const stage = await open({ draw });
      await stage.lead(1);
      await stage.set(KEY, '1');
      const plan = { kind: 'split', args: { shard: SHARD, at: 128, into: 2 } } as const;
      tellMeta(stage.cluster, { op: 'start-job', request: 'split it', plan });
      await stage.until('the child has a lease', () => {
        return replicaOf(stage, 1, OTHER)?.raft.hasValidLease() === true;
      });
      // Node 1 can send but not receive, so it does not learn of the new leader.
      const { network } = stage.cluster;
      for (const id of [2, 3]) network.cut(stage.node(id).id, stage.node(1).id);
      handOver(stage, OTHER, 1, 2);
      await askOldLeader(stage);
    });
  });
});
