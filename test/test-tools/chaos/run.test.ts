/** Tests the components of a chaos run. */

import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import type { ShardStatus, Topology } from '../../../src/api/status.js';
import { RkvError } from '../../../src/common/errors.js';
import { createPrng } from '../../../src/common/prng.js';
import type { Fault } from '../../../src/launcher/fault-injector.js';
import { digestMismatches, LeaderMonitor } from '../../../src/test-tools/chaos/checks.js';
import { injectFaults } from '../../../src/test-tools/chaos/faults.js';
import { OperationGenerator } from '../../../src/test-tools/chaos/operations.js';
import { faultLine, RunStats } from '../../../src/test-tools/chaos/run.js';
import type { PlannedFault } from '../../../src/test-tools/chaos/schedule.js';
import { Workload } from '../../../src/test-tools/chaos/workload.js';
import type { WorkloadClient } from '../../../src/test-tools/chaos/workload-client.js';
import { HistoryRecorder } from '../../../src/test-tools/history-recorder.js';
import { formatHistoryLine, type HistoryOp } from '../../../src/test-tools/verify/history.js';
import { useVirtualTime } from '../../support/virtual-time.js';

const pause = (atMs: number, index: number): PlannedFault => ({
  atMs,
  target: { kind: 'node', index },
  peerIndex: 0,
  mayBreakQuorum: false,
  spec: { kind: 'pause', forMs: 300 },
});

/** A fake supervisor whose faults last until the test ends them. */
class FakeSupervisor {
  readonly injected: Fault[] = [];
  readonly done: Fault[] = [];
  healed = 0;
  #resolvers: (() => void)[] = [];
  #waiters: (() => void)[] = [];
  readonly nodes = [1, 2, 3];
  readonly stop = new AbortController();

  run(plan: readonly PlannedFault[]): Promise<void> {
    return injectFaults(this, plan, 7_200_000, this.stop.signal);
  }

  leaders(): number[] {
    return [3];
  }

  async heal(): Promise<void> {
    this.healed += 1;
    this.end();
  }

  async inject(fault: Fault): Promise<void> {
    this.injected.push(fault);
    for (const notify of this.#waiters.splice(0)) notify();
    await new Promise<void>((resolve) => this.#resolvers.push(resolve));
    this.done.push(fault);
  }

  end(): void {
    for (const end of this.#resolvers) end();
  }

  async until(count: number): Promise<void> {
    while (this.injected.length < count) {
      await new Promise<void>((resolve) => this.#waiters.push(resolve));
    }
  }
}

describe('the injector', () => {
  beforeEach(useVirtualTime);

  it('injects overlapping faults on schedule and reports their completion', async () => {
    const supervisor = new FakeSupervisor();
    const running = supervisor.run([pause(0, 0), pause(30, 1)]);
    await supervisor.until(2);
    // The second fault would break quorum, so it targets the already paused node.
    expect(supervisor.injected).toEqual([
      { kind: 'pause', node: 1, forMs: 300 },
      { kind: 'pause', node: 1, forMs: 300 },
    ]);
    expect(supervisor.done).toEqual([]);
    supervisor.stop.abort();
    await running;
    expect(supervisor.done).toEqual(supervisor.injected);
  });

  it('waits for a killed node to restart before targeting it', async () => {
    const supervisor = new FakeSupervisor();
    const kill: PlannedFault = { ...pause(0, 0), spec: { kind: 'kill', forMs: 300 } };
    const running = supervisor.run([kill, pause(0, 0), pause(0, 2)]);
    await supervisor.until(1);
    await new Promise((resolve) => setTimeout(resolve, 20));
    expect(supervisor.injected).toEqual([{ kind: 'kill', node: 1, forMs: 300 }]);
    supervisor.end();
    await supervisor.until(3);
    supervisor.stop.abort();
    await running;
    // Either fault may notice the restart first. The other must pick the same node to preserve quorum.
    const [, first, second] = supervisor.injected;
    expect(first).toEqual({ kind: 'pause', node: expect.toBeOneOf([1, 3]), forMs: 300 });
    expect(second).toEqual(first);
    expect(supervisor.done).toHaveLength(3);
  });

  it('skips a fault whose target stays down', async () => {
    const supervisor = new FakeSupervisor();
    const kill: PlannedFault = { ...pause(0, 0), spec: { kind: 'kill', forMs: 300 } };
    const running = supervisor.run([kill, pause(0, 0)]);
    await new Promise((resolve) => setTimeout(resolve, 600));
    supervisor.end();
    await new Promise((resolve) => setTimeout(resolve, 50));
    supervisor.stop.abort();
    await running;
    expect(supervisor.injected.map(({ kind }) => kind)).toEqual(['kill']);
  });

  it('heals and injects nothing more when stopped early', async () => {
    const supervisor = new FakeSupervisor();
    const running = supervisor.run([pause(0, 0), pause(3_600_000, 1)]);
    await supervisor.until(1);
    supervisor.stop.abort();
    await running;
    expect(supervisor.injected).toHaveLength(1);
    expect(supervisor.healed).toBe(1);
  });

  it('rejects when an injection fails', async () => {
    const supervisor = new FakeSupervisor();
    supervisor.inject = () => Promise.reject(new RkvError('NO_CLUSTER', 'the supervisor is gone'));
    const running = supervisor.run([pause(0, 0), pause(3_600_000, 1)]);
    await expect(running).rejects.toMatchObject({ code: 'NO_CLUSTER' });
  });
});

describe('operations', () => {
  it('cover every key, use unique values and match the key kind', () => {
    const source = new OperationGenerator(createPrng(5), 'p:', 40);
    const seen = new Map<string, Set<string>>();
    const values = new Set<string>();
    const keys = new Set<string>();
    let written = 0;
    for (let n = 0; n < 20_000; n += 1) {
      const { op, key, args } = source.next();
      const family = key.split(':')[1] ?? '';
      seen.set(family, (seen.get(family) ?? new Set()).add(op));
      keys.add(key);
      if (op === 'incr' || family === 'set' || args.length === 0) continue;
      written += 1;
      values.add(args.at(-1) ?? '');
    }
    expect(values.size).toBe(written);
    expect([...keys].sort()).toEqual(source.keys.toSorted());
    expect(Object.fromEntries([...seen].map(([name, ops]) => [name, [...ops].sort()]))).toEqual({
      register: ['append', 'cas', 'del', 'get', 'set'],
      counter: ['del', 'get', 'incr'],
      hash: ['del', 'get', 'incr'],
      zset: ['del', 'get', 'incr'],
      set: ['del', 'get', 'set'],
      log: ['append', 'del', 'get'],
      list: ['append', 'del', 'get'],
    });
  });

  it('use the last observed value in compare-and-set', () => {
    const source = new OperationGenerator(createPrng(5), 'p:', 1);
    source.observe('p:register:0', 'here');
    const all = Array.from({ length: 200 }, () => source.next());
    const olds = all.flatMap((next) => (next.op === 'cas' ? [next.args[0]] : []));
    expect(new Set(olds)).toEqual(new Set(['here']));
  });
});

describe('the workload', () => {
  const lossyClient = (
    lost: string | null,
    refuses = 0,
  ): Pick<WorkloadClient, 'execute'> & { readonly data: Map<string, string> } => {
    const data = new Map<string, string>();
    let refusals = refuses;
    return {
      data,
      async execute({ op: name, key, args }) {
        if (name === 'get' && refusals > 0) {
          refusals -= 1;
          throw new RkvError('NO_LEADER', 'none');
        }
        if (name === 'set' && key !== lost) data.set(key, args[0]);
        if (name === 'set') return { applied: true };
        return { value: data.get(key) ?? null };
      },
    };
  };
  const readBack = async (
    client: Pick<WorkloadClient, 'execute'>,
  ): Promise<[string | null, HistoryOp[]]> => {
    const done: HistoryOp[] = [];
    const generator = new OperationGenerator(createPrng(1), 'p:', 9);
    const workload = new Workload([client, client], generator, (operation) => done.push(operation));
    await client.execute({ op: 'set', key: 'p:register:0', args: ['v'] });
    return [await workload.readBack(), done];
  };

  it('reads every key back, so that a write lost late is seen', async () => {
    for (const lost of [null, 'p:register:0']) {
      const [failure, done] = await readBack(lossyClient(lost, 2));
      expect(failure).toBeNull();
      const ok = done.filter(({ result }) => result === 'ok');
      expect(ok.map(({ key }) => key.split(':')[2]).sort()).toEqual([...'012345678']);
      const value = ok.find(({ key }) => key === 'p:register:0')?.out.value;
      expect(value).toBe(lost === null ? 'v' : null);
    }
  });

  it('reports the key that could not be read', async () => {
    const [failure] = await readBack(lossyClient(null, Number.POSITIVE_INFINITY));
    expect(failure).toMatch(/^key p:\w+:\d could not be read$/);
  });
});

const op = (change: Partial<HistoryOp>): HistoryOp => ({
  client: 1,
  op: 'get',
  key: 'k',
  args: [],
  call: 0,
  return: 0,
  result: 'ok',
  out: {},
  ...change,
});
const KILL: Fault = { kind: 'kill', node: 2, forMs: 5 };

describe('RunStats', () => {
  it('counts outcomes and the longest gap, including a trailing one', () => {
    const stats = new RunStats(0, ['kill']);
    for (const at of [1_000_000, 1_500_000, 4_500_000]) stats.operation(op({ return: at }));
    stats.operation(op({ result: 'unknown', return: 3e6, out: { code: 'OUTCOME_UNKNOWN' } }));
    stats.operation(op({ result: 'refused', return: 3e6, out: { code: 'NO_LEADER' } }));
    expect(stats.operations(5_000_000)).toEqual({
      ok: 3,
      refused: 1,
      unknown: 1,
      codes: { OUTCOME_UNKNOWN: 1, NO_LEADER: 1 },
      longestGapMs: 3_000,
    });
    expect(stats.operations(9_000_000).longestGapMs).toBe(4_500);
  });

  it('counts faults, their effects and their targets', () => {
    const stats = new RunStats(0, ['kill', 'delay']);
    stats.fault(KILL, 1);
    stats.fault(KILL, 0);
    expect(Object.fromEntries(stats.faults)).toEqual({
      kill: { injected: 2, effective: 1, hits: 1, nodes: { 2: 2 } },
      delay: { injected: 0, effective: 0, hits: 0, nodes: {} },
    });
  });
});

describe('the recorder', () => {
  let dir: string;
  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), 'rkv-chaos-'));
  });
  afterEach(() => rm(dir, { recursive: true }));

  it('writes operations and faults as lines', async () => {
    const path = join(dir, 'history.jsonl');
    const recorder = await HistoryRecorder.open(path);
    recorder.write(
      formatHistoryLine(
        op({ op: 'set', args: ['v1'], call: 3, return: 9, out: { applied: true } }),
      ),
    );
    recorder.write(faultLine(KILL, 1, 10.7, 20.2));
    await recorder.end();
    const lines = (await readFile(path, 'utf8')).trimEnd().split('\n');
    expect(lines.map((line) => JSON.parse(line))).toEqual([
      { recording: 'begin' },
      {
        client: 1,
        op: 'set',
        key: 'k',
        args: ['v1'],
        call: 3,
        return: 9,
        result: 'ok',
        out: { applied: true },
      },
      {
        fault: 'kill',
        what: 'node 2 killed, down for 5 ms',
        nodes: [2],
        call: 10,
        return: 21,
        result: 'ok',
        hits: 1,
      },
      { recording: 'end' },
    ]);
  });

  it('fails on open if the file is not writable', async () => {
    const opened = HistoryRecorder.open(join(dir, 'no', 'such', 'folder'));
    await expect(opened).rejects.toMatchObject({ code: 'USAGE', exitCode: 2 });
  });
});

describe('LeaderMonitor', () => {
  const topology = (leaders: readonly (number | null)[]): Topology => ({
    clusterId: 'c',
    version: 1,
    nodes: [],
    shards: leaders.map((leader, index) => ({
      id: index + 1,
      firstBucket: 0,
      lastBucket: 0,
      rangeEpoch: 1,
      leader,
    })),
  });

  it('sees a new leader through a client that only reconnects for a request', async () => {
    let leader = 1;
    const idle = {
      topology: topology([leader]),
      async exists() {
        idle.topology = topology([leader]);
        return 0;
      },
    };
    const monitor = new LeaderMonitor();
    for (leader of [1, 2, 2]) {
      monitor.poll([idle]);
      await sleep(0);
    }
    expect(monitor.changes).toBe(1);
  });

  it('has at most one request in flight per client', () => {
    const stalled = { topology: null, exists: vi.fn(() => new Promise<number>(() => undefined)) };
    const monitor = new LeaderMonitor();
    monitor.poll([stalled]);
    monitor.poll([stalled]);
    expect(stalled.exists).toHaveBeenCalledTimes(1);
  });

  it('counts new leaders but ignores leaderless intervals', () => {
    const exists = () => Promise.reject(new RkvError('NO_LEADER', 'no leader'));
    const monitor = new LeaderMonitor();
    for (const next of [
      [1, 2],
      [null, 2],
      [1, 3],
      [1, null],
      [2, 2],
    ]) {
      monitor.poll([
        { topology: null, exists },
        { topology: topology(next), exists },
      ]);
    }
    expect(monitor.changes).toBe(3);
    expect([...monitor.leaders.values()]).toEqual([2, 2]);
  });
});

describe('digests', () => {
  const shard = (digests: readonly (readonly [number, string] | null)[]): ShardStatus => ({
    id: 2,
    slots: [0, 1],
    rangeEpoch: 1,
    membersEpoch: 1,
    state: 'serving',
    leader: 1,
    term: 1,
    commit: 9,
    applied: 9,
    keys: 0,
    bytes: 0,
    readsPerSecond: 0,
    writesPerSecond: 0,
    members: digests.map((digest, index) => ({
      node: index + 1,
      replica: index + 1,
      role: 'voter',
      state: 'replicate',
      match: 9,
      applied: 9,
      lag: 0,
      digest: digest === null ? null : { index: digest[0], value: digest[1] },
    })),
  });

  it('mismatch only if they differ at the same index', () => {
    expect(digestMismatches(shard([[5, 'a'], [5, 'a'], null]))).toEqual([]);
    expect(
      digestMismatches(
        shard([
          [5, 'a'],
          [6, 'b'],
          [7, 'c'],
        ]),
      ),
    ).toEqual([]);
    expect(
      digestMismatches(
        shard([
          [5, 'a'],
          [5, 'b'],
          [5, 'a'],
        ]),
      ),
    ).toEqual(['shard 2 at index 5: a on node 1, 3 against b on node 2']);
  });
});
