/** Which seeds a joining node calls, how it retries, and how it handles the responses. */
import { describe, expect, it, vi } from 'vitest';
import { INITIAL_CLUSTER_VERSION } from '../../../src/api/cluster-versions.js';
import type { Identity } from '../../../src/cluster/membership/identity-file.js';
import type { JoinResponse } from '../../../src/cluster/membership/join-protocol.js';
import type { Clock } from '../../../src/common/clock.js';
import { RkvError } from '../../../src/common/errors.js';
import { silentLogger } from '../../../src/common/logging/logger.js';
import type { MonoMs } from '../../../src/common/time.js';
import { defaultOptions } from '../../../src/config/options.js';
import { type PreJoinTransport, systemEnvironment } from '../../../src/node/environment.js';
import { Joiner } from '../../../src/node/membership/joiner.js';

const IDENTITY = { clusterId: 'mine', nodeId: 4, diskId: 'd' } as Identity;

const member = (clusterId: string, clusterVersion = INITIAL_CLUSTER_VERSION): JoinResponse => ({
  kind: 'member',
  member: {
    clusterId,
    clusterName: 'x',
    node: 4,
    immutableOptions: {},
    metadata: { clusterVersion, nodes: [], shards: [] } as never,
    formerMetaReplica: 0,
  },
});

const cluster = (clusterId: string): JoinResponse => ({
  kind: 'cluster',
  cluster: { clusterId, clusterName: 'x' },
});

/** A clock whose timers fire immediately and advance the time. */
function instantClock(): Clock {
  let now = 0;
  return {
    monotonic: () => now as MonoMs,
    wall: () => 0 as never,
    after(ms, run) {
      now += ms;
      queueMicrotask(run);
      return { cancel: () => undefined };
    },
    defer: (run) => queueMicrotask(run),
  };
}

/** `records` is the fake DNS table. `respond` returns undefined for an unreachable address. */
function setup(
  records: Readonly<Record<string, readonly string[]>>,
  respond: (record: string, callCount: number) => unknown,
  ordinal?: number,
) {
  const called: string[] = [];
  const preJoin: PreJoinTransport = {
    resolve: async (address) => records[address] ?? [],
    async call(record) {
      called.push(record);
      const response = respond(record, called.length);
      if (response === undefined) throw new RkvError('UNREACHABLE', `${record} is not there`);
      return response;
    },
  };
  const clock = instantClock();
  const join = {
    addresses: Object.keys(records),
    timeoutMs: 10_000,
    nodeId: null,
    immutableOptions: {},
  };
  const joiner = new Joiner(
    { options: defaultOptions(), bootstrap: null, join, labels: {}, ...(ordinal && { ordinal }) },
    { ...systemEnvironment, preJoin, clock, random: () => 0, checkPortsAvailable: async () => {} },
    silentLogger,
  );
  return { joiner, preJoin, clock, called };
}

describe('a node that joins', () => {
  it('tries every address of every seed until one admits it', async () => {
    const names = { 'all:1': ['a:1', 'b:1'], 'gone:1': [], 'c:1': ['c:1'] };
    const { joiner, called } = setup(names, (record) =>
      record === 'c:1' ? member('m') : undefined,
    );
    expect((await joiner.fetchMembership(IDENTITY)).clusterId).toBe('m');
    expect(called).toEqual(['a:1', 'b:1', 'c:1']);
  });

  it('fails if the cluster is older than it supports', async () => {
    const { joiner } = setup({ 'a:1': ['a:1'] }, () => member('m', 12));
    await expect(joiner.joinAsNewNode('d')).rejects.toThrow('is at version 12');
  });

  it('accepts metadata from before the upgrade if it is already a member', async () => {
    const { joiner } = setup({ 'a:1': ['a:1'] }, () => member('m', 9));
    expect((await joiner.fetchMembership(IDENTITY)).node).toBe(4);
  });

  it('retries while the cluster has no leader', async () => {
    const busy = { kind: 'refused', code: 'NO_LEADER', message: 'no leader' };
    const { joiner, called } = setup({ 'a:1': ['a:1'] }, (_, callCount) =>
      callCount < 4 ? busy : member('m'),
    );
    expect((await joiner.fetchMembership(IDENTITY)).node).toBe(4);
    expect(called).toHaveLength(4);
  });

  it('fails immediately on a non-retryable rejection', async () => {
    const refused = { kind: 'refused', code: 'WRONG_IDENTITY', message: 'this is cluster m' };
    const { joiner, called } = setup({ 'a:1': ['a:1'], 'b:1': ['b:1'] }, () => refused);
    await expect(joiner.fetchMembership(IDENTITY)).rejects.toMatchObject({
      code: 'WRONG_IDENTITY',
      exitCode: 7,
      message: 'a:1 rejected the join request: this is cluster m',
    });
    expect(called).toEqual(['a:1']);
  });

  it('times out with the last error from each seed', async () => {
    const names = { 'a:1': ['a:1'], 'no:1': [], 'old:1': ['old:1'] };
    const { joiner, called } = setup(names, (record) =>
      record === 'old:1' ? { kind: 'something else' } : undefined,
    );
    const error = await joiner.fetchMembership(IDENTITY).catch((thrown: unknown) => thrown);
    expect(error).toMatchObject({ code: 'NOT_READY', exitCode: 5 });
    expect((error as Error).message).toBe(
      'could not join a cluster within 10000 ms: a:1 is not there; no:1: no such host; old:1 does not use the rkv join protocol',
    );
    expect(called.length).toBeGreaterThan(6);
  });
});

describe('an unresponsive DNS server', () => {
  it('does not extend the timeout', async () => {
    const { joiner, preJoin, clock } = setup({ 'a:1': [], 'b:1': [], 'c:1': [] }, () => undefined);
    const waits: number[] = [];
    preJoin.resolve = async (_: string, timeoutMs: number) => {
      waits.push(timeoutMs);
      clock.after(timeoutMs, () => undefined);
      return [];
    };
    await joiner.verifyCluster(IDENTITY);
    expect(waits).toEqual([1_000]);
    await expect(joiner.fetchMembership(IDENTITY)).rejects.toMatchObject({ code: 'NOT_READY' });
    expect(clock.monotonic()).toBeLessThanOrEqual(1_000 + 10_000);
  });
});

describe('verifying the cluster ID', () => {
  it.each([
    ['one seed matches', [cluster('other'), cluster('mine')], true],
    ['no seed responds', [undefined, undefined], true],
    ['all responding seeds are in another cluster', [undefined, cluster('other')], false],
  ])('when %s', async (_, responses, passes) => {
    const { joiner } = setup({ 'a:1': ['a:1'], 'b:1': ['b:1'] }, (_, n) => responses[n - 1]);
    const check = joiner.verifyCluster(IDENTITY);
    if (passes) await check;
    else await expect(check).rejects.toMatchObject({ code: 'WRONG_IDENTITY', exitCode: 7 });
  });
});

describe('checking the disk of a node with an ordinal', () => {
  const seeds = { 'a:1': ['a:1'], 'all:1': ['b:1', 'c:1'] };
  const refused = { kind: 'refused', code: 'NO_LEADER', message: 'no leader' };

  it.each([IDENTITY, null])('sends the ordinal and the identity %j', async (disk) => {
    const { joiner, preJoin } = setup(seeds, () => ({ kind: 'disk', status: 'unknown' }), 2);
    const call = vi.spyOn(preJoin, 'call');
    expect(await joiner.fetchDiskStatus(disk)).toBe('unknown');
    const request = { kind: 'disk', clusterName: 'default', ordinal: 2, disk };
    expect(call.mock.calls[0]?.[1]).toEqual(request);
  });

  it('gets an answer although one seed hangs and another refuses', async () => {
    const responses: Record<string, unknown> = {
      'a:1': new Promise(() => undefined),
      'b:1': refused,
      'c:1': { kind: 'disk', status: 'removed' },
    };
    const { joiner } = setup(seeds, (record) => responses[record], 2);
    expect(await joiner.fetchDiskStatus(IDENTITY)).toBe('removed');
  });

  it.each([undefined, refused, { kind: 'disk', status: 'other' }])(
    'has no status if every seed responds with %j',
    async (response) => {
      const { joiner, called } = setup(seeds, () => response, 2);
      expect(await joiner.fetchDiskStatus(IDENTITY)).toBeNull();
      expect(called).toEqual(['a:1', 'b:1', 'c:1']);
    },
  );
});
