/** The watch engine on simulated nodes: its events, tokens, limits and recovery. */
import { describe, expect, it, vi } from 'vitest';
import {
  MAX_WATCH_KEY_BYTES,
  MAX_WATCH_VALUE_BYTES,
  type WatchMessage,
  type WatchRequest,
} from '../../../src/api/watch.js';
import type { RkvError } from '../../../src/common/errors.js';
import { SLOTS } from '../../../src/shard/slot.js';
import { requestJob, requestMerge } from '../jobs.js';
import { command } from './client.js';
import { SCENARIO_TIMEOUT_MS, Scenario } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

const KEYS = Array.from({ length: 12 }, (_, i) => `k${i}`).sort();
const setAll = (scenario: Scenario, value: string) =>
  scenario.execute(command('mset', ...KEYS.flatMap((key) => [key, value])));
const putsOf = (value: string): string[] => KEYS.map((key) => `put ${key} ${value}`);

const replicas = (scenario: Scenario, node = 1) =>
  [...scenario.node(node).running!.raftStore!.replicas.values()].filter(({ group }) => group !== 0);

function summarize(message: WatchMessage): string {
  if (!('key' in message)) return message.type;
  const { type, key, value, valueType, isInitial, isValueOmitted } = message;
  return `${isInitial ? 'initial' : type} ${key} ${isValueOmitted ? 'omitted' : (value ?? valueType ?? '')}`.trim();
}

/** Opens a watch, by default of the prefix `k`, and waits for `created`. It reads only on demand. */
async function watch(scenario: Scenario, request: Partial<WatchRequest> = {}, node = 1) {
  const controller = new AbortController();
  const iterator = scenario
    .node(node)
    .running!.watch!.watch(
      { database: 0, key: Buffer.from('k'), isPrefix: true, ...request },
      controller.signal,
    )
    [Symbol.asyncIterator]();
  const watcher = {
    token: '',
    abort: () => controller.abort(),
    /** Resolves with undefined if the watch has ended. `meanwhile` runs while the watcher waits. */
    async next(meanwhile?: () => unknown): Promise<WatchMessage> {
      let isSettled = false;
      const result = iterator.next();
      void result
        .catch(() => undefined)
        .then(() => {
          isSettled = true;
        });
      await meanwhile?.();
      await scenario.until('the watcher receives a message', () => isSettled);
      const { value } = await result;
      watcher.token = value?.token ?? watcher.token;
      return value;
    },
    /** Returns everything up to the next `progress` message. */
    async drain(): Promise<string[]> {
      const seen: string[] = [];
      for (
        let message = await watcher.next();
        message.type !== 'progress';
        message = await watcher.next()
      )
        seen.push(summarize(message));
      return seen;
    },
  };
  expect(await watcher.next()).toMatchObject({ type: 'created' });
  return watcher;
}

const failure = (promise: Promise<unknown>) =>
  promise.then(
    () => null,
    (error: RkvError) => error.code,
  );

describe('events', () => {
  it('reports each change with its resulting value, and nothing else', async () => {
    const scenario = await Scenario.open({ nodes: 1 });
    await scenario.set('k', 'before');
    const watcher = await watch(scenario, { isPrefix: false });
    const long = 'x'.repeat(300);
    for (const request of [
      command('set', 'k', long),
      command('append', 'k', 'y'),
      command('setnx', 'k', 'ignored'),
      command('set', 'k2', 'another key'),
      { ...command('set', 'k', 'another database'), database: 1 },
      command('setrange', 'k', String(MAX_WATCH_VALUE_BYTES), 'z'),
      command('del', 'k'),
      command('del', 'k'),
      command('rpush', 'k', 'a'),
      command('lpop', 'k'),
      command('hsetex', 'k', 'PX', '500', 'FIELDS', '1', 'f', 'v'),
    ])
      await scenario.execute(request);
    expect(await watcher.drain()).toEqual([
      `put k ${long}`,
      `put k ${long}y`,
      'put k omitted',
      'delete k',
      'put k list',
      'delete k',
      'put k hash',
      'expire k',
    ]);
  });

  it('reports each of the transactions that queue for the same keys', async () => {
    const scenario = await Scenario.open({ nodes: 1, options: { shards: 2 } });
    const watcher = await watch(scenario, { key: Buffer.from('k0') });
    const values = [...'abcdef'];
    const attempts = values.map((value) =>
      scenario.send(command('mset', ...KEYS.flatMap((key) => [key, value]))),
    );
    for (const attempt of attempts) await scenario.awaitReply(attempt);
    expect((await watcher.drain()).sort()).toEqual(values.map((value) => `put k0 ${value}`));
  });

  it('reports the expiry of a key that is overwritten before it is purged', async () => {
    const scenario = await Scenario.open({ nodes: 1 });
    const watcher = await watch(scenario);
    vi.spyOn(replicas(scenario)[0]!.stateMachine!.state, 'nextExpiry').mockReturnValue(null);
    await scenario.set('k', 'a', ['PX', '10']);
    await scenario.advance(50);
    await scenario.set('k', 'b');
    expect(await watcher.drain()).toEqual(['put k a', 'expire k', 'put k b']);
  });

  it('reports a flush once per shard, and keeps the history before it', async () => {
    const scenario = await Scenario.open({ nodes: 1, options: { shards: 2 } });
    const watcher = await watch(scenario);
    const resumeToken = watcher.token;
    await setAll(scenario, 'a');
    await scenario.execute({ ...command('flushdb'), database: 1 });
    expect((await watcher.drain()).sort()).toEqual(putsOf('a'));
    await scenario.execute(command('flushall'));
    await scenario.advance(100);
    expect([await watcher.next(), await watcher.next()]).toMatchObject([
      { type: 'flush', firstSlot: 0, lastSlot: SLOTS / 2 - 1 },
      { type: 'flush', firstSlot: SLOTS / 2, lastSlot: SLOTS - 1 },
    ]);
    const resumed = await watch(scenario, { resumeToken });
    expect((await resumed.drain()).sort()).toEqual(['flush', 'flush', ...putsOf('a')]);
  });

  it('wakes a watcher on a node without a replica, and reads nothing while it is idle', async () => {
    const scenario = await Scenario.open({ nodes: 4, replicas: 3 });
    const node = [1, 2, 3, 4].find((id) => replicas(scenario, id).length === 0)!;
    const reads = () =>
      [1, 2, 3, 4]
        .flatMap((id) => replicas(scenario, id))
        .map(({ requests }) => requests.traffic.reads);
    const watcher = await watch(scenario, {}, node);
    await watcher.drain();
    const before = reads();
    await scenario.set('unrelated', 'v');
    await watcher.drain();
    expect(reads()).toEqual(before);
    const { timeline } = scenario.cluster;
    const startedAt = timeline.now;
    expect(summarize(await watcher.next(() => scenario.set('k', 'v')))).toBe('put k v');
    expect(timeline.now - startedAt).toBeLessThan(200);
    expect(await watcher.next(watcher.abort)).toBeUndefined();
  });
});

describe('resuming', () => {
  it('continues in the middle of a transaction after a split, a merge and a power cut', async () => {
    const scenario = await Scenario.open({ options: { shards: 2 } });
    const first = await watch(scenario);
    await setAll(scenario, 'a');
    const seen = [summarize(await first.next())];
    first.abort();
    requestMerge(scenario.cluster, 1, 2);
    await scenario.until('the shards merge', () => replicas(scenario).length === 1);
    await setAll(scenario, 'b');
    await scenario.advance(2_000);
    requestJob(scenario.cluster, { kind: 'split', args: { shard: 1, at: 50, into: 2 } });
    await scenario.until('the shard splits', () => replicas(scenario).length === 2);
    await scenario.advance(2_000);
    for (const id of [1, 2, 3]) scenario.cutPower(id);
    await scenario.start(1, 2, 3);
    await setAll(scenario, 'c');
    seen.push(...(await (await watch(scenario, { resumeToken: first.token }, 3)).drain()));
    for (const key of KEYS)
      expect(seen.filter((line) => line.includes(` ${key} `))).toEqual(
        ['a', 'b', 'c'].map((value) => `put ${key} ${value}`),
      );
  });

  it('continues the initial state without repeating or skipping a change', async () => {
    const scenario = await Scenario.open({ nodes: 1 });
    await scenario.execute(command('mset', 'k1', 'a', 'k2', 'a', 'k3', 'a', 'other', 'a'));
    const first = await watch(scenario, { initial: true });
    expect(summarize(await first.next())).toBe('initial k1 a');
    await scenario.execute(command('mset', 'k1', 'b', 'k2', 'b'));
    await scenario.execute(command('del', 'k3'));
    const second = await watch(scenario, { resumeToken: first.token });
    expect(await second.drain()).toEqual(['put k1 b', 'initial k2 b', 'synced']);
    const third = await watch(scenario, { resumeToken: second.token, initial: true });
    expect(await third.drain()).toEqual([]);
  });

  it('delivers a backlog and an initial state of several pages', async () => {
    const scenario = await Scenario.open({ nodes: 1 });
    const watcher = await watch(scenario);
    const value = 'v'.repeat(MAX_WATCH_VALUE_BYTES);
    await setAll(scenario, value);
    const shorten = (lines: string[]) => lines.map((line) => line.replace(value, 'v'));
    expect(shorten(await watcher.drain())).toEqual(putsOf('v'));
    const initial = await watch(scenario, { initial: true });
    expect(shorten(await initial.drain())).toEqual([
      ...KEYS.map((key) => `initial ${key} v`),
      'synced',
    ]);
  });

  it('fails with a retryable error on a node that is cut off', async () => {
    const scenario = await Scenario.open();
    const watcher = await watch(scenario);
    await watcher.drain();
    scenario.isolate(1);
    await expect(watcher.drain().then(watcher.drain).then(watcher.drain)).rejects.toMatchObject({
      retryable: true,
    });
    await scenario.set('k', 'v', [], scenario.node(2));
    expect(await (await watch(scenario, { resumeToken: watcher.token }, 2)).drain()).toEqual([
      'put k v',
    ]);
  });
});

describe('limits', () => {
  it('cancels a slow watcher, but not the watchers of other keys, even after a restart', async () => {
    const scenario = await Scenario.open({ nodes: 1, options: { watchHistoryBytes: 4096 } });
    const quiet = { key: Buffer.from('quiet') };
    const { token } = await watch(scenario, quiet);
    const slow = await watch(scenario);
    for (const value of 'abcde') await setAll(scenario, value);
    await scenario.advance(6_000);
    await scenario.set('quiet', 'v');
    expect(replicas(scenario)[0]!.stateMachine!.watches.bytes).toBeLessThan(4400);
    expect(await failure(slow.next())).toBe('WATCH_LAGGED');
    await scenario.advance(2_000);
    scenario.kill(1);
    await scenario.start(1);
    expect(await failure(watch(scenario, { resumeToken: slow.token }))).toBe('WATCH_TOKEN_EXPIRED');
    expect(await (await watch(scenario, { ...quiet, resumeToken: token })).drain()).toEqual([
      'put quiet v',
    ]);
  });

  it('lets a watcher read a write that exceeds the history size, but bounds a burst', async () => {
    const scenario = await Scenario.open({ nodes: 1, options: { watchHistoryBytes: 1024 } });
    const watcher = await watch(scenario);
    const value = 'v'.repeat(500);
    await setAll(scenario, value);
    await setAll(scenario, 'small');
    expect((await watcher.drain()).sort()).toEqual([...putsOf(value), ...putsOf('small')].sort());
    for (let i = 0; i < 20; i++) await setAll(scenario, value);
    await scenario.set('k', 'v');
    expect(replicas(scenario)[0]!.stateMachine!.watches.bytes).toBeLessThan(13 * 1024);
    expect(await failure(watcher.drain())).toBe('WATCH_LAGGED');
  });

  it('keeps a registration while it is watched, and then removes it with its events', async () => {
    const scenario = await Scenario.open({ nodes: 1, options: { watchRetentionMs: 30_000 } });
    const watcher = await watch(scenario);
    const beforeFlush = watcher.token;
    await scenario.execute(command('flushdb'));
    for (let i = 0; i < 12; i++) await watcher.drain();
    await scenario.set('k', 'v');
    expect(await watcher.drain()).toEqual(['put k v']);
    expect(await failure(watch(scenario, { resumeToken: beforeFlush }))).toBe(
      'WATCH_TOKEN_EXPIRED',
    );
    watcher.abort();
    await scenario.advance(50_000);
    await scenario.set('k', 'unrecorded');
    expect(replicas(scenario)[0]!.stateMachine!.watches).toMatchObject({
      bytes: 0,
      selectorCount: 0,
    });
    expect(await failure(watch(scenario, { resumeToken: watcher.token }))).toBe(
      'WATCH_TOKEN_EXPIRED',
    );
    await watch(scenario);
    expect(await failure(watch(scenario, { resumeToken: watcher.token }))).toBe(
      'WATCH_TOKEN_EXPIRED',
    );
  });

  it('registers nothing for a bad request', async () => {
    const scenario = await Scenario.open({ nodes: 1 });
    expect(await failure(watch(scenario, { resumeToken: 'nonsense' }))).toBe('WATCH_TOKEN_INVALID');
    expect(await failure(watch(scenario, { key: Buffer.alloc(MAX_WATCH_KEY_BYTES + 1) }))).toBe(
      'LIMIT',
    );
    expect(replicas(scenario)[0]!.stateMachine!.watches.selectorCount).toBe(0);
  });
});
