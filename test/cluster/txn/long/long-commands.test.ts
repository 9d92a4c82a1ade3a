import { describe, expect, it } from 'vitest';
import { CANCELED, type LongCommand } from '../../../../src/cluster/txn/long/long-commands.js';
import { batchRequest, onceRequest } from '../../../../src/kv/request.js';
import { sha1Hex } from '../../../../src/kv/scripting/source.js';
import { COPY, fakeLongCommands, request, script, settle } from './fake-long-commands.js';

const phases = (commands: readonly LongCommand[]) => commands.map(({ phase }) => phase).join(' ');
const times = <T>(count: number, create: () => T) => Array.from({ length: count }, create);
const OVERLOADED = { code: 'OVERLOADED', message: expect.stringContaining('long-command-workers') };

it('describes a request by its name, first key and first script', () => {
  const { queue } = fakeLongCommands();
  const from = Buffer.from('from');
  expect(queue.create(COPY)).toMatchObject({ id: 1, name: 'copy', key: from, script: null });
  expect(queue.create(onceRequest(Buffer.from('token'), COPY))).toMatchObject({ key: from });
  expect(queue.create(request('eval', 'return 1', 0)).key).toBeNull();
  expect(queue.create(batchRequest([COPY, script('a'), script('b')]))).toMatchObject({
    name: 'exec',
    key: from,
    script: sha1Hex(Buffer.from('a')),
  });
});

describe('admission', () => {
  it('gives one script half of the workers, and one user all but one', () => {
    const { start } = fakeLongCommands({ longCommandWorkers: 4 });
    expect(phases(times(3, () => start(script())))).toBe('running running queued');
    expect(phases(times(2, () => start(COPY)))).toBe('running queued');
    expect(phases(times(2, () => start(script(), { user: 'ann' })))).toBe('running queued');
    expect(start(COPY, { user: 'bob' }).phase).toBe('queued');
  });

  it('gives a free worker to the oldest command that is within its shares', async () => {
    const { start, queue } = fakeLongCommands({ longCommandWorkers: 2 });
    const [first, second] = [start(COPY), start(COPY, { user: 'ann' })];
    const waiting = ['', 'bob', 'eve'].map((user) => start(COPY, { user }));
    await settle();
    second.finish();
    expect(await second.result).toBe('ran');
    expect(phases(waiting)).toBe('queued running queued');
    first.finish();
    await first.result;
    expect(phases(waiting)).toBe('running running queued');
    expect([...queue.active.values()]).toEqual(waiting);
    expect(queue.ended).toEqual({ completed: 2, canceled: 0, limit: 0, failed: 0 });
  });

  it('frees the worker of a command that fails', async () => {
    const { start, queue } = fakeLongCommands({ longCommandWorkers: 2 });
    const failing = queue.create(COPY);
    await queue.acquire(failing);
    const next = start(COPY);
    queue.release(failing, true);
    expect(next.phase).toBe('running');
    expect(queue.ended.failed).toBe(1);
  });
});

describe('workers', () => {
  it('are reused unless they have failed, and end when idle', async () => {
    const { start, clock, queue, workers } = fakeLongCommands();
    const runOne = async () => {
      const command = start(COPY);
      await settle();
      command.finish();
      await command.result;
    };
    expect(queue.workerCount).toBe(0);
    await runOne();
    await runOne();
    expect(workers).toHaveLength(1);
    workers[0]!.isUsable = false;
    await runOne();
    expect(workers).toMatchObject([{ isUsable: false }, { isUsable: true }]);
    clock.advance(10 * 60_000);
    await settle();
    expect(queue.memory.usage().longCommands).toBe(0);
    expect(workers[1]!.isUsable).toBe(false);
    expect(queue.workerCount).toBe(0);
  });

  it('end when the node closes, which rejects current and later commands', async () => {
    const { start, queue, workers } = fakeLongCommands({ longCommandWorkers: 2 });
    const commands = [start(COPY), start(COPY)];
    await settle();
    queue.close();
    commands.push(start(COPY));
    expect(await Promise.all(commands.map(({ result }) => result))).toEqual(['ran', null, null]);
    for (const { stoppedBy } of commands) expect(stoppedBy?.code).toBe('NOT_READY');
    expect(workers).toMatchObject([{ isUsable: false }]);
  });
});

describe('memory', () => {
  const MIB = 1024 ** 2;

  it("makes a command wait, with its arguments charged, and keeps it ahead of its user's smaller ones", async () => {
    const { start, queue } = fakeLongCommands({}, 170 * MIB);
    const first = start(COPY);
    const others = [start({ ...COPY, bytes: 28 * MIB }), start(COPY)];
    expect(phases(others)).toBe('queued queued');
    expect(queue.memory.usage().longCommands / MIB).toBeCloseTo(40 + 28);
    await settle();
    first.finish();
    await settle();
    expect(phases(others)).toBe('running queued');
  });

  it('refuses a command for good only if it had nearly all of the budget', () => {
    const { start, queue } = fakeLongCommands({}, 170 * MIB);
    const command = start(COPY);
    // The memory has become free since the worker asked for it.
    expect(queue.onOutOfMemory(command, 60 * MIB)).toBeNull();
    queue.memory.charge('clients', 10 * MIB);
    expect(queue.onOutOfMemory(command, 155 * MIB)?.code).toBe('LIMIT');
    queue.memory.charge('clients', 60 * MIB);
    expect(queue.onOutOfMemory(command, 100 * MIB)?.code).toBe('OVERLOADED');
  });

  it('rejects a command as retryable while other components hold the budget', async () => {
    const { start, queue } = fakeLongCommands({}, 170 * MIB);
    queue.memory.charge('clients', 150 * MIB);
    expect(await start(COPY).result).toMatchObject({ code: 'OVERLOADED' });
    expect(queue.memory.usage().longCommands).toBe(0);
  });

  it('ends the largest worker when the process exceeds its limit', () => {
    const { start, queue, clock, workers } = fakeLongCommands({}, 170 * MIB);
    queue.memory.residentBytes = () => (workers[1]!.isUsable ? 171 : 100) * MIB;
    start(COPY);
    start({ ...COPY, bytes: MIB });
    clock.advance(100);
    expect(workers).toMatchObject([{ isUsable: true }, { isUsable: false }]);
  });
});

describe('the queue', () => {
  it.each([
    ['commands', 1024, COPY],
    ['bytes', 16, { ...COPY, bytes: 16 * 1024 ** 2 }],
  ])('limits the %s of each user', async (_, capacity, work) => {
    const { start, queue } = fakeLongCommands({ longCommandWorkers: 2 });
    times(1 + capacity, () => start(work));
    expect(await start(work).result).toMatchObject(OVERLOADED);
    expect(queue.active.size).toBe(1 + capacity);
    expect(start(work, { user: 'ann' }).phase).toBe('running');
  });

  it('rejects a command that gets no worker in time', async () => {
    const { start, clock, queue } = fakeLongCommands({
      longCommandWorkers: 2,
      longCommandTimeoutMs: 1000,
    });
    start(script());
    const waiting = start(COPY);
    await settle();
    clock.advance(1000);
    expect(await waiting.result).toMatchObject(OVERLOADED);
    expect(queue.ended.failed).toBe(1);
  });

  it('never runs a command that was stopped while it waited', async () => {
    const { start, clock, queue } = fakeLongCommands({ longCommandWorkers: 2 });
    const [running, waiting] = [start(COPY), start(COPY)];
    expect(waiting.stop(CANCELED)).toBe(true);
    expect(await waiting.result).toBeNull();
    running.finish();
    await running.result;
    expect(queue.ended).toMatchObject({ completed: 1, canceled: 1 });
    queue.close();
    expect(clock.pendingTimers).toBe(0);
  });
});

describe('time limits', () => {
  const LIMITS = { longCommandWorkers: 2, scriptTimeoutMs: 500, longCommandTimeoutMs: 2000 };

  it.each([
    [500, 'script exceeded its time limit of 0.5 s (--script-timeout-ms)', script()],
    [2000, 'command exceeded its time limit of 2 s (--long-command-timeout-ms)', COPY],
  ])('stop a command %i ms after it gets a worker', async (limitMs, text, work) => {
    const { start, clock, queue } = fakeLongCommands(LIMITS);
    const [first, command] = [start(COPY), start(work)];
    await settle();
    clock.advance(400);
    first.finish();
    await settle();
    clock.advance(limitMs - 1);
    expect(command.stoppedBy).toBeNull();
    clock.advance(1);
    expect(command.stoppedBy?.text).toBe(`ERR the ${text}; nothing was written`);
    await command.result;
    expect(queue.ended.limit).toBe(1);
  });

  it.each([
    [100, 900, 'script-timeout-ms', LIMITS],
    [900, 2000, 'long-command-timeout-ms', LIMITS],
    [900, 3000, 'script-timeout-ms', { ...LIMITS, scriptTimeoutMs: 3000 }],
  ])('stop a script with %i ms fetches after %i ms', async (fetchMs, totalMs, option, limits) => {
    const { start, clock, queue } = fakeLongCommands(limits);
    const command = start(script());
    await settle();
    const startedAt = clock.monotonic();
    for (let turn = 0; turn < 100 && command.stoppedBy === null; turn++) {
      const fetch = turn % 2 === 1 ? queue.awaitFetch(command, settle()) : null;
      clock.advance(fetch === null ? 100 : fetchMs);
      await fetch;
    }
    expect(clock.monotonic() - startedAt).toBe(totalMs);
    expect(command.stoppedBy?.text).toContain(option);
    await command.result;
    queue.close();
    expect(clock.pendingTimers).toBe(0);
  });

  it('can be renewed, up to four limits in total', async () => {
    const { start, clock, queue } = fakeLongCommands(LIMITS);
    const command = start(script());
    await settle();
    let elapsedMs = 0;
    for (; command.stoppedBy === null && elapsedMs < 10_000; elapsedMs += 100) {
      queue.renewTimeLimit(command);
      clock.advance(100);
    }
    expect(elapsedMs).toBe(4 * LIMITS.scriptTimeoutMs);
  });

  it.each(['staging', 'committing'] as const)('spare a command that is %s', async (phase) => {
    const { start, clock } = fakeLongCommands(LIMITS);
    const command = start(script());
    await settle();
    command.phase = phase;
    clock.advance(500);
    expect(command.stoppedBy).toBeNull();
  });
});
