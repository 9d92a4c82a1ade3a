/** Tests the choice and execution of resharding operations. */
import { describe, expect, it } from 'vitest';
import type { JobRequest, JobStatus } from '../../../src/api/jobs.js';
import type { ClusterStatus, ShardStatus } from '../../../src/api/status.js';
import { RkvError } from '../../../src/common/errors.js';
import { createPrng } from '../../../src/common/prng.js';
import {
  chooseReshard,
  RESHARD_KINDS,
  reshardUntil,
} from '../../../src/test-tools/chaos/resharder.js';

type Slots = readonly [number, number];

const shard = (id: number, slots: Slots, nodes: readonly number[]) =>
  ({
    id,
    slots,
    leader: nodes[0],
    members: nodes.map((node) => ({ node, role: 'voter' })),
  }) as unknown as ShardStatus;

const cluster = (nodes: number, shards: readonly ShardStatus[]) =>
  ({
    nodes: Array.from({ length: nodes }, (_, i) => ({ id: i + 1, state: 'up' })),
    shards,
  }) as unknown as ClusterStatus;

const HALVES: readonly Slots[] = [
  [0, 8191],
  [8192, 16383],
];
const THREE = [1, 2, 3];
const sample = (status: ClusterStatus) => {
  const prng = createPrng(7);
  return Array.from({ length: 300 }, () => chooseReshard(prng, status));
};

describe('chooseReshard', () => {
  it('chooses every possible kind, with valid targets', () => {
    const status = cluster(
      4,
      HALVES.map((slots, i) => shard(i + 1, slots, THREE)),
    );
    const all = sample(status);
    expect(new Set(all.map((choice) => choice?.kind))).toEqual(new Set(RESHARD_KINDS));
    for (const choice of all) {
      if (choice?.kind === 'move') expect(choice).toMatchObject({ to: 4 });
      if (choice?.kind === 'transfer') expect(choice.to).not.toBe(1);
      if (choice?.kind === 'merge') expect(choice.source).not.toBe(choice.target);
    }
  });

  it('merges only adjacent shards and never splits a single bucket', () => {
    const ranges: readonly Slots[] = [
      [0, 63],
      [64, 127],
      [128, 191],
    ];
    const all = sample(
      cluster(
        3,
        ranges.map((slots, i) => shard(i + 1, slots, THREE)),
      ),
    );
    for (const choice of all) {
      expect(choice?.kind).not.toBe('split');
      expect(choice?.kind).not.toBe('move');
      if (choice?.kind === 'merge') expect(Math.abs(choice.source - choice.target)).toBe(1);
    }
  });

  it('returns null for one node with one bucket', () => {
    expect(chooseReshard(createPrng(1), cluster(1, [shard(1, [0, 63], [1])]))).toBeNull();
  });
});

/** A fake single-shard cluster, where only splits are possible. */
class FakeAdmin {
  readonly started: JobRequest[] = [];
  readonly cancelled: number[] = [];
  completesJobs = true;
  onStart: () => void = () => undefined;

  async status(): Promise<ClusterStatus> {
    return cluster(1, [shard(1, [0, 16383], [1])]);
  }

  async startJob(request: JobRequest): Promise<JobStatus> {
    this.started.push(request);
    this.onStart();
    if (this.started.length === 1)
      throw new RkvError('NO_LEADER', 'the metadata group has no leader');
    return this.#job('running');
  }

  async watchJob(): Promise<JobStatus> {
    return this.#job(this.completesJobs ? 'done' : 'running');
  }

  async cancelJob(id: number): Promise<JobStatus> {
    this.cancelled.push(id);
    return this.#job('cancelled');
  }

  async transferLeader(): Promise<void> {}

  #job(state: JobStatus['state']): JobStatus {
    return { id: 5, state } as JobStatus;
  }
}

describe('reshardUntil', () => {
  it('continues after a rejection and stops with the run', async () => {
    const admin = new FakeAdmin();
    const stop = new AbortController();
    admin.onStart = () => {
      if (admin.started.length === 3) stop.abort();
    };
    const counts = await reshardUntil(admin, 1, () => undefined, stop.signal);
    expect(counts.split).toEqual({ done: 2, failed: 1 });
    expect(admin.started).toHaveLength(3);
  });
});
