/** Requests, output and errors of the commands that start or follow jobs. */
import type { Command } from '@oclif/core';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import Balance from '../../commands/balance.js';
import ConfigSet from '../../commands/config/set.js';
import JobCancel from '../../commands/job/cancel.js';
import JobList from '../../commands/job/list.js';
import JobWatch from '../../commands/job/watch.js';
import NodeDrain from '../../commands/node/drain.js';
import NodeRemove from '../../commands/node/remove.js';
import ShardCreate from '../../commands/shard/create.js';
import ShardMerge from '../../commands/shard/merge.js';
import ShardMove from '../../commands/shard/move.js';
import ShardSplit from '../../commands/shard/split.js';
import type { ClusterStatus } from '../../src/api/status.js';
import { RkvError } from '../../src/common/errors.js';
import { fakeJob } from '../client/support/fake-jobs.js';
import { type FakeNode, startFakeNode } from '../client/support/fake-node.js';
import { until } from '../client/support/harness.js';
import { useClientClock } from './support/client-clock.js';
import { runCommand } from './support/run.js';

let node: FakeNode;

beforeAll(async () => {
  node = await startFakeNode();
});

afterAll(() => node.close());
beforeEach(() => {
  node.setStatus(statusWith());
  node.jobs.started.length = 0;
  node.jobs.states = [fakeJob(), fakeJob({ progress: 0.5 }), done];
});

/** The parts of a status that the job commands read, with these shards lacking a leader. */
const statusWith = (...leaderless: number[]) =>
  ({
    cluster: { id: 'c' },
    meta: { id: 0, slots: [0, 0], state: 'serving' },
    nodes: [],
    shards: leaderless.map((id) => ({ id, slots: [0, 0], state: 'no-leader' })),
  }) as unknown as ClusterStatus;

const done = fakeJob({ state: 'done', progress: 1, step: 'done' });
const target = () => `--endpoints ${node.address}`;
const run = (command: typeof Command, ...argv: string[]) =>
  runCommand(command, ['--endpoints', node.address, ...argv]);
const usage = { stdout: '', code: 2 };

describe('shard split', () => {
  it('waits for the job and prints the resulting shard IDs', async () => {
    expect(await run(ShardSplit, '--shard', '4')).toEqual({ stdout: '4 5\n', stderr: '', code: 0 });
    expect(node.jobs.started).toEqual([{ kind: 'split', shard: 4, at: null, into: 2 }]);
  });

  it('returns once its shards have leaders, whatever the state of others', async () => {
    const status = vi.spyOn(node.admin, 'status');
    onTestFinished(() => status.mockRestore());
    status.mockResolvedValueOnce(statusWith(5, 9)).mockResolvedValueOnce(statusWith(5, 9));
    status.mockResolvedValue(statusWith(9));
    expect(await run(ShardSplit, '--shard', '4')).toEqual({ stdout: '4 5\n', stderr: '', code: 0 });
    expect(status).toHaveBeenCalledTimes(3);
  });

  it('divides the keyspace if given a count', async () => {
    expect(await run(ShardSplit, '2')).toEqual({ stdout: '4 5\n', stderr: '', code: 0 });
    expect(node.jobs.started).toEqual([{ kind: 'split', shard: null, at: null, into: 2 }]);
  });

  it('prints the same JSON shape with and without --no-wait', async () => {
    expect((await run(ShardSplit, '--shard', '4', '-o', 'json')).stdout).toBe(
      `${JSON.stringify({ job: done })}\n`,
    );
    node.jobs.states = [fakeJob()];
    expect((await run(ShardSplit, '--shard', '4', '--no-wait')).stdout).toMatchInlineSnapshot(`
      "{"job":{"id":12,"kind":"split","state":"running","step":"splits shard 4 at slot 14336","progress":0,"etaMs":null,"bytesDone":0,"bytesTotal":0,"maxBytesPerSecond":null,"shards":[4,5],"error":null}}
      "
    `);
  });

  it('accepts an aligned slot, or rounds with --round', async () => {
    await run(ShardSplit, '--shard', '4', '--at', '14336');
    await run(ShardSplit, '--shard', '4', '--at', '14330', '--round');
    await run(ShardSplit, '--shard', '4', '--into', '4');
    expect(node.jobs.started).toEqual([
      { kind: 'split', shard: 4, at: 14_336, into: 2 },
      { kind: 'split', shard: 4, at: 14_336, into: 2 },
      { kind: 'split', shard: 4, at: null, into: 4 },
    ]);
  });

  it('rejects invalid arguments with exit code 2 and starts no job', async () => {
    const unaligned = await run(ShardSplit, '--shard', '4', '--at', '14330');
    expect(unaligned).toMatchObject(usage);
    expect(unaligned.stderr).toBe(
      'rkv: slot 14330 is not a multiple of 64 (try: --at 14336 or --round)\n',
    );
    expect(await run(ShardSplit, '--shard', '4', '--at', '64', '--into', '3')).toMatchObject(usage);
    expect(await run(ShardSplit, '--shard', '4', '--into', '1')).toMatchObject(usage);
    expect(await run(ShardSplit, '--shard', '4', '--round')).toMatchObject(usage);
    for (const flag of ['--shard', '--at', '--into'])
      expect(await run(ShardSplit, '4', flag, '64')).toMatchObject(usage);
    expect(await run(ShardSplit)).toMatchObject(usage);
    expect(node.jobs.started).toEqual([]);
  });

  it('reports the error from the cluster', async () => {
    node.jobs.states = [new RkvError('NOT_FOUND', 'there is no shard 9')];
    expect(await run(ShardSplit, '--shard', '9')).toEqual({
      stdout: '',
      stderr: 'rkv: there is no shard 9\n',
      code: 1,
    });
  });
});

describe('--dry-run', () => {
  it('prints the planned job without starting it', async () => {
    node.jobs.states = [fakeJob()];
    const shown = await run(ShardMove, '2', '--from', '1', '--to', '4', '--dry-run', '-o', 'json');
    expect(JSON.parse(shown.stdout)).toMatchObject({ job: { state: 'queued' } });
    expect(node.jobs.started).toEqual([]);
  });
});

describe('shard move, merge and create', () => {
  it('send the job request that matches their arguments', async () => {
    expect((await run(ShardMerge, '4', '5')).stdout).toBe('shard 5 merged into shard 4\n');
    const moved = await run(ShardMove, '2', '--from', '1', '--to', '4');
    expect(moved.stdout).toBe('shard 2 moved from node 1 to node 4\n');
    await run(ShardCreate, '--slots', '12288-13311', '--nodes', '1,2,3', '--no-wait');
    await run(ShardCreate, '--slots', '0-63', '--no-wait');
    expect(node.jobs.started).toEqual([
      { kind: 'merge', target: 4, source: 5 },
      { kind: 'move', shard: 2, from: 1, to: 4 },
      { kind: 'create', slots: [12_288, 13_311], nodes: [1, 2, 3] },
      { kind: 'create', slots: [0, 63], nodes: null },
    ]);
  });

  it.each([
    [ShardMove, ['2', '--from', '1', '--to', '1']],
    [ShardMove, ['2', '--from', '1']],
    [ShardMerge, ['2', '2']],
    [ShardMerge, ['2']],
    [ShardCreate, ['--slots', '100-200']],
    [ShardCreate, ['--slots', '64-0']],
    [ShardCreate, ['--slots', '0-16384']],
    [ShardCreate, ['--slots', '0-63', '--nodes', '1,2']],
    [ShardCreate, ['--slots', '0-63', '--nodes', '1,1,2']],
    [ShardCreate, ['--slots', '0-63', '--nodes', 'one']],
    [NodeDrain, ['2', '--undo', '--no-wait']],
    [NodeDrain, ['2', '--undo', '--dry-run']],
  ])('reject invalid arguments: %#', async (command, argv) => {
    expect(await run(command as typeof Command, ...argv)).toMatchObject(usage);
    expect(node.jobs.started).toEqual([]);
  });
});

describe('node remove', () => {
  it('explains how to finish the removal after an interrupt or a timeout', async () => {
    useClientClock();
    const noLeader = new RkvError('NO_LEADER', 'no leader');
    node.jobs.states = [fakeJob(), fakeJob(), fakeJob(), noLeader];
    const exit = vi.spyOn(process, 'exit').mockImplementation(() => undefined as never);
    const polls = node.jobs.watchCalls;
    const result = run(NodeRemove, '2', '--timeout', '300ms');
    await until(() => node.jobs.watchCalls > polls);
    process.listeners('SIGINT').at(-1)?.('SIGINT');
    const { stderr, code } = await result;
    expect(exit).toHaveBeenCalledWith(130);
    exit.mockRestore();
    expect(stderr.split('\n')).toEqual([
      `job 12 is still running; to watch it: rkv job watch 12 ${target()}; then run again: rkv node remove 2 ${target()}`,
      `rkv: stopped watching job 12, which is still running: no leader (try: rkv job watch 12 ${target()} && rkv node remove 2 ${target()})`,
      '',
    ]);
    expect(code).toBe(5);
  });

  it('--no-wait starts the drain and prints the remaining step', async () => {
    node.jobs.states = [fakeJob({ kind: 'drain', shards: [] })];
    const result = await run(NodeRemove, '2', '--no-wait');
    expect(JSON.parse(result.stdout)).toMatchObject({ job: { kind: 'drain', state: 'running' } });
    expect(result.stderr).toContain('when the job is done: rkv node remove 2');
    expect(node.jobs.started).toEqual([{ kind: 'drain', node: 2 }]);
  });
});

describe('a goal that is not reached', () => {
  it('fails a balance whose job has failed', async () => {
    const busy = { paused: false, steps: [], jobs: [12], leaving: [], nodes: [] };
    vi.spyOn(node.admin, 'balance').mockResolvedValueOnce(busy);
    node.jobs.states = [fakeJob({ state: 'failed', error: 'node 4 is down' })];
    expect(await run(Balance)).toMatchObject({
      code: 7,
      stderr: expect.stringContaining('node 4'),
    });
  });

  it('fails a setting that a node ignores', async () => {
    const ignored = [{ node: 2, name: 'maxConnections', reason: 'ulimit' }];
    const list = async () => ({ version: 1, settings: [], ignored, unreachable: [] });
    Object.assign(node.admin.settings, { list, change: list });
    expect((await run(ConfigSet, 'maxConnections', '99999')).code).toBe(7);
    expect((await run(ConfigSet, 'logLevel', 'warn')).code).toBe(0);
  });
});

describe('waiting for a job', () => {
  it('retries transient errors', async () => {
    const noLeader = new RkvError('NO_LEADER', 'no leader');
    node.jobs.states = [noLeader, fakeJob(), noLeader, fakeJob(), done];
    expect(await run(JobWatch, '12')).toMatchObject({ code: 0, stderr: '' });
  });

  it('explains how to resume after a timeout', async () => {
    useClientClock();
    node.jobs.states = [fakeJob(), new RkvError('NO_LEADER', 'no leader')];
    expect(await run(ShardSplit, '--shard', '4', '--timeout', '200ms')).toEqual({
      stdout: '',
      stderr: `rkv: stopped watching job 12, which is still running: no leader (try: rkv job watch 12 ${target()})\n`,
      code: 5,
    });
  });

  it('exits with 7 and the reason if the job fails or is cancelled', async () => {
    node.jobs.states = [fakeJob(), fakeJob({ state: 'failed', error: 'shard 4 is gone' })];
    expect(await run(JobWatch, '12')).toEqual({
      stdout: '',
      stderr: 'rkv: job 12 failed: shard 4 is gone\n',
      code: 7,
    });
    node.jobs.states = [fakeJob({ state: 'cancelled' })];
    expect(await run(JobWatch, '12')).toMatchObject({
      stderr: 'rkv: job 12 was cancelled\n',
      code: 7,
    });
    expect((await run(JobWatch, '99')).code).toBe(1);
  });
});

describe('job list and cancel', () => {
  it('list prints a table', async () => {
    const moving = { etaMs: 61_000, progress: 0.424, bytesDone: 2048, bytesTotal: 4096 } as const;
    node.jobs.states = [fakeJob({ ...moving, kind: 'move', shards: [2] })];
    expect((await run(JobList, '-o', 'table')).stdout).toMatchInlineSnapshot(`
      "JOB  KIND  STATE    DONE  LEFT  SHARDS  STEP
      12   move  running  42 %  1m1s  2       splits shard 4 at slot 14336
      "
    `);
  });

  it('cancelling prints the job', async () => {
    const { stdout, code } = await run(JobCancel, '12');
    expect(JSON.parse(stdout)).toMatchObject({ job: { id: 12, state: 'cancelled' } });
    expect(code).toBe(0);
  });
});
