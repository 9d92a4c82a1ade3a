/** Runs the Raft fuzzer over many seeds. A failure prints the seed that reproduces it. */
import { describe, expect, it } from 'vitest';
import { Fuzzer } from './support/fuzzer.js';
import type { FuzzerOptions } from './support/fuzzer-types.js';

const SEEDS = Number(process.env.RAFT_SEEDS ?? 40);

function runAll(options: Omit<FuzzerOptions, 'seed'>): Fuzzer['stats'] {
  const sum = {
    commits: 0,
    elections: 0,
    crashes: 0,
    reads: 0,
    readsUnderLease: 0,
    snapshots: 0,
    changes: 0,
    stalls: 0,
  };
  for (let seed = 1; seed <= SEEDS; seed++) {
    const fuzzer = new Fuzzer({ ...options, seed });
    try {
      fuzzer.run();
    } catch (error) {
      throw new Error(`seed ${seed}: ${(error as Error).message}`, { cause: error });
    }
    for (const name of Object.keys(sum) as (keyof typeof sum)[]) sum[name] += fuzzer.stats[name];
  }
  return sum;
}

describe('fuzz', () => {
  it('three replicas on a good network make progress', () => {
    const stats = runAll({ replicas: 3, steps: 3000, drop: 0, duplicate: 0, crash: 0 });
    expect(stats.commits).toBeGreaterThan(SEEDS * 50);
    expect(stats.reads).toBeGreaterThan(SEEDS);
  });

  it('three replicas, bad network, crashes', () => {
    const stats = runAll({ replicas: 3, steps: 8000 });
    expect(stats.elections).toBeGreaterThan(SEEDS);
    expect(stats.crashes).toBeGreaterThan(SEEDS);
    expect(stats.commits).toBeGreaterThan(SEEDS * 20);
  });

  it('five replicas, transfers, compaction and snapshots', () => {
    const stats = runAll({ replicas: 5, steps: 12_000, transfers: true, compaction: true });
    expect(stats.snapshots).toBeGreaterThan(0);
  });

  it('membership changes among five replicas', () => {
    const stats = runAll({
      replicas: 5,
      voters: [1, 2, 3],
      steps: 12_000,
      transfers: true,
      compaction: true,
      changes: true,
    });
    expect(stats.changes).toBeGreaterThan(SEEDS);
    expect(stats.stalls).toBeLessThanOrEqual(SEEDS * 0.05);
  });

  it('joining replicas start uninitialized', () => {
    const stats = runAll({
      replicas: 5,
      voters: [1, 2, 3],
      joinUninitialized: true,
      steps: 12_000,
      transfers: true,
      changes: true,
    });
    expect(stats.changes).toBeGreaterThan(SEEDS);
    expect(stats.snapshots).toBeGreaterThan(0);
    expect(stats.stalls).toBeLessThanOrEqual(SEEDS * 0.05);
  });

  it('log handovers during membership changes', () => {
    const options = { replicas: 4, voters: [1, 2, 3], steps: 12_000, handovers: true };
    let adoptions = 0;
    for (let seed = 1; seed <= SEEDS; seed++) {
      const fuzzer = new Fuzzer({ ...options, seed, compaction: true, changes: seed % 3 > 0 });
      expect(() => fuzzer.run(), `seed ${seed}`).not.toThrow();
      adoptions += fuzzer.adoptions;
    }
    expect(adoptions).toBeGreaterThan(SEEDS);
  });

  it('lease reads with synchronized clocks', () => {
    const stats = runAll({
      replicas: 3,
      steps: 8000,
      leaseSteps: 1500,
      transfers: true,
    });
    expect(stats.readsUnderLease).toBeGreaterThan(SEEDS);
  });

  it('quiesced groups wake', () => {
    const stats = runAll({ replicas: 3, steps: 8000, crash: 1, config: { quiesceTicks: 4 } });
    expect(stats.commits).toBeGreaterThan(SEEDS);
  });

  it('without pre-vote and check-quorum', () => {
    const stats = runAll({
      replicas: 3,
      steps: 8000,
      transfers: true,
      config: { preVote: false, checkQuorum: false },
    });
    expect(stats.elections).toBeGreaterThan(SEEDS);
  });

  it('everything at once', () => {
    const stats = runAll({
      replicas: 5,
      voters: [1, 2, 3],
      steps: 12_000,
      leaseSteps: 300,
      transfers: true,
      compaction: true,
      changes: true,
      config: { quiesceTicks: 5, maxInflightMessages: 2 },
    });
    expect(stats.changes).toBeGreaterThan(SEEDS);
    expect(stats.stalls).toBeLessThanOrEqual(SEEDS * 0.05);
  });

  it('detects an injected bug that acknowledges writes before they are durable', () => {
    const caught = Array.from({ length: SEEDS }, (_, seed) => {
      try {
        new Fuzzer({ replicas: 3, steps: 8000, crash: 20, skipDurabilityWait: true, seed }).run();
        return '';
      } catch (error) {
        return (error as Error).message;
      }
    });
    expect(caught.join('\n')).toMatch(
      /one vote per term|durable on a majority|state machine safety/,
    );
  });
});
