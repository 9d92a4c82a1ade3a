import * as fc from 'fast-check';
import { describe, expect, it, vi } from 'vitest';
import { MAX_VALUE_BYTES } from '../../../src/api/limits.js';
import type { Command } from '../../../src/api/request.js';
import { encodeExec } from '../../../src/kv/commands/transaction.js';
import { encodeEntry } from '../../../src/kv/entry/codec.js';
import type { EntryPayload } from '../../../src/kv/entry/types.js';
import { BufferedTxn } from '../../../src/kv/execution/buffered-txn.js';
import { toRequest } from '../../../src/kv/request.js';
import { ShardSource } from '../../../src/kv/source/shard-source.js';
import { openMemoryStore } from '../../../src/storage/engine/memory-store.js';
import { TABLE_CODES, tableOfKey } from '../../../src/storage/store/encoding/keys.js';
import { DEFAULT_PAGE_BYTES } from '../../../src/storage/tree/page.js';
import { damage, GROUP, recordingHooks, refFor } from '../../storage/store/helpers.js';
import { KEYS, readCommand, writeCommand } from '../arbitraries.js';
import { at, bytes, command, Driver, outcome, show } from '../driver.js';
import { MemoryKeyspace } from '../support/memory-keyspace.js';

const exec = (...commands: Command[]): Command => encodeExec({ watched: [], commands }, 0);
const times = <T>(count: number, make: (i: number) => T): T[] =>
  Array.from({ length: count }, (_, i) => make(i));

it('matches an in-memory keyspace, however apply, flushes and crashes interleave', async () => {
  const step = fc.record({
    write: writeCommand,
    read: readCommand,
    unapplied: fc.nat(6),
    event: fc.constantFrom('none', 'none', 'tick', 'start flush', 'flush', 'crash follower'),
  });
  const caches = fc.record({
    keyCacheBytes: fc.constantFrom(0, 16_000, 256_000),
    recordCacheBytes: fc.constantFrom(0, 2000, 256_000),
    pageCacheBytes: fc.constantFrom(1, 2000, 256_000),
    syncReadBudgetMs: fc.constantFrom(0, 1000),
  });
  await fc.assert(
    fc.property(fc.array(step, { minLength: 10, maxLength: 40 }), caches, async (steps, node) => {
      const [proposedModel, appliedModel] = [new MemoryKeyspace(), new MemoryKeyspace()];
      const leader = await Driver.open({ node, time: proposedModel.now });
      let follower = await Driver.open({ node });
      const log: EntryPayload[] = [];
      const commits: (() => Promise<void>)[] = [];
      const commitUntil = async (unapplied: number): Promise<void> => {
        while (commits.length > unapplied) await commits.shift()?.();
        for (const payload of log.slice(follower.next - 1)) await follower.apply(payload);
        expect(follower.state.digest()).toBe(leader.state.digest());
      };
      for (const { write, read, unapplied, event } of steps) {
        const { reply, payload, commit } = await leader.propose(write);
        expect(reply).toBe(show(proposedModel.execute(write)));
        commits.push(() => {
          appliedModel.now = payload.timestamp;
          appliedModel.execute(write);
          log.push(payload);
          return commit();
        });
        if (event === 'tick') proposedModel.now = at(++leader.time);
        if (event === 'start flush') void leader.node.flush();
        if (event === 'flush') await Promise.all([leader.node.flush(), follower.node.flush()]);
        if (event === 'crash follower') follower = await follower.crash();
        await commitUntil(unapplied);
        expect(outcome(await leader.readRaw(read))).toBe(show(appliedModel.execute(read)));
      }
      await commitUntil(0);
      for (const replica of [leader, await follower.restart()]) {
        for (const key of KEYS)
          expect(await replica.read('dump', key)).toBe(
            show(appliedModel.execute(command('dump', key))),
          );
        expect(await replica.scrub()).toBeNull();
        await replica.node.close();
      }
    }),
    { numRuns: 100 },
  );
}, 120_000);

describe('a proposed batch', () => {
  it('is visible to later writes, but not to reads, flushes or snapshots', async () => {
    const driver = await Driver.open();
    await driver.propose(command('hset', 'h', 'f', 'uncommitted'));
    expect((await driver.propose(exec(command('hgetall', 'h')))).reply).toBe('[[f, uncommitted]]');
    expect(await driver.read('hgetall', 'h')).toBe('[]');
    const snapshot = await driver.node.snapshot(GROUP);
    for await (const chunk of snapshot.chunks)
      expect(Buffer.from(chunk).includes('uncommitted')).toBe(false);
    expect(snapshot.summary().records).toBe(0);
    await snapshot.close();
    expect(await (await driver.restart()).read('dbsize')).toBe('0');
  });

  it('keeps its pages from reads, also while earlier batches are applied', async () => {
    const driver = await Driver.open();
    await driver.write('rpush', 'l', ...times(500, (i) => i));
    const first = await driver.propose(command('lset', 'l', 250, 'first'));
    const second = await driver.propose(command('lset', 'l', 251, 'second'));
    expect(await driver.read('lrange', 'l', 250, 251)).toBe('[250, 251]');
    await first.commit();
    expect(await driver.read('lrange', 'l', 250, 251)).toBe('[first, 251]');
    const { reply } = await driver.propose(
      exec(command('lrange', 'l', 250, 251), command('del', 'l')),
    );
    expect(reply).toBe('[[first, second], 1]');
    await driver.node.flush();
    const restarted = await driver.crash();
    expect(await restarted.read('lrange', 'l', 250, 251)).toBe('[first, 251]');
    await restarted.apply(second.payload);
    expect(await restarted.read('lrange', 'l', 250, 251)).toBe('[first, second]');
  });

  it('deduplicates a retry and rejects requests that it acknowledges', async () => {
    const driver = await Driver.open();
    const [abandoned, requestId] = [driver.nextRequestId(), driver.nextRequestId()];
    const incr = command('incr', 'n');
    await driver.propose(incr, requestId);
    expect(await driver.propose(incr, requestId)).toMatchObject({
      reply: '1',
      payload: { batches: [] },
    });
    expect((await driver.propose(incr, abandoned)).reply).toBe('ALREADY_COMPLETED');
  });

  it('cannot be applied without its predecessor', async () => {
    const driver = await Driver.open();
    await driver.propose(command('incr', 'n'));
    await expect((await driver.propose(command('incr', 'n'))).commit()).rejects.toThrow(
      'evaluated on',
    );
  });
});

describe('a pop', () => {
  it('that found nothing is recorded, so its duplicate pops nothing', async () => {
    const driver = await Driver.open();
    const requestId = driver.nextRequestId();
    expect(await driver.send(command('lpop', 'q'), requestId)).toBe('null');
    await driver.send(command('rpush', 'q', 'job'), driver.nextRequestId({ ackWatermark: 1 }));
    expect(await (await driver.restart()).send(command('lpop', 'q'), requestId)).toBe('null');
  });

  it('keeps a large reply for retries, and is a long command if the reply exceeds an entry', async () => {
    const driver = await Driver.open();
    for (const fill of 'abcde') await driver.write('rpush', 'q', Buffer.alloc(6_000_000, fill));
    expect(await driver.write('lpop', 'q', 3)).toBe('over-budget');
    const requestId = driver.nextRequestId();
    const reply = await driver.send(command('lpop', 'q', 2), requestId);
    expect(reply.length).toBeGreaterThan(12_000_000);
    const restarted = await driver.restart();
    expect((await restarted.send(command('lpop', 'q', 2), requestId)) === reply).toBe(true);
    expect(await restarted.read('llen', 'q')).toBe('3');
  });
});

describe.each([
  ['plain', 'set', 16_000, 100],
  ['chunked', 'append', 1_000_000, 1200],
])('a %s string', (_, create, length, maxEntryBytes) => {
  it.each([
    ['append', 'tail'],
    ['setrange', 5000, 'x'],
    ['setbit', 9000, 1],
    ['expire', 100],
  ])('is not replicated whole by %s', async (name, ...args) => {
    const [driver, model] = [await Driver.open(), new MemoryKeyspace()];
    model.run(create, 'k', 'v'.repeat(length));
    model.run(name, 'k', ...args);
    await driver.write(create, 'k', 'v'.repeat(length));
    const { payload } = await driver.propose(command(name, 'k', ...args));
    expect(encodeEntry(payload).length).toBeLessThan(maxEntryBytes);
    const follower = await driver.restart();
    await follower.apply(payload);
    expect((await follower.read('get', 'k')) === model.run('get', 'k')).toBe(true);
  });
});

it.each([
  ['lost', () => null],
  ['damaged', (value: Buffer) => value.reverse()],
])('reports corruption when a follower must edit a %s page', async (_, change) => {
  const store = await openMemoryStore();
  const hooks = recordingHooks();
  const leader = await Driver.open();
  let follower = await Driver.open({ store, node: { hooks } });
  const push = await leader.propose(command('rpush', 'l', 'head', ...times(500, (i) => i)));
  await push.commit();
  await follower.apply(push.payload);
  await follower.node.flush();
  const isHead = (key: Buffer, value: Buffer) =>
    tableOfKey(key) === TABLE_CODES.pages && value.includes('head');
  expect(await damage(store, isHead, change)).toBe(1);
  follower = await follower.crash();
  const { payload } = await leader.propose(command('lpop', 'l'));
  await expect(follower.apply(payload)).rejects.toMatchObject({ code: 'CORRUPT' });
  expect(hooks.corrupt).toMatchObject([{ group: GROUP }]);
});

it('swaps and edits two collections of one bucket without copying them', async () => {
  let [leader, follower] = [await Driver.open(), await Driver.open()];
  for (const key of ['{t}a', '{t}b']) {
    const { payload, commit } = await leader.propose(
      command('rpush', key, ...times(300, () => `was ${key}`)),
    );
    await commit();
    await follower.apply(payload);
  }
  [leader, follower] = [await leader.restart(), await follower.restart()];
  const { payload, commit } = await leader.propose(
    exec(
      command('lset', '{t}a', 150, 'before'),
      command('rename', '{t}a', '{t}c'),
      command('rename', '{t}b', '{t}a'),
      command('rename', '{t}c', '{t}b'),
      command('lset', '{t}a', 150, 'after'),
    ),
  );
  expect(encodeEntry(payload).includes('was')).toBe(false);
  await commit();
  await follower.apply(payload);
  expect(follower.state.digest()).toBe(leader.state.digest());
  for (const replica of [await leader.restart(), await follower.restart()]) {
    expect(await replica.scrub()).toBeNull();
    expect(await replica.read('lrange', '{t}a', 149, 150)).toBe('[was {t}b, after]');
    expect(await replica.read('lrange', '{t}b', 149, 150)).toBe('[was {t}a, before]');
  }
});

it('redirects a declared key of another shard, but rejects an undeclared one', async () => {
  const { bucket } = refFor('a');
  const driver = await Driver.open({ descriptor: { range: { first: bucket, last: bucket } } });
  await driver.write('rpush', 'a', 'b');
  expect(await driver.write('rename', 'a', 'b')).toBe('moved');
  expect(await driver.write('sort', 'a', 'BY', '*')).toBe('needs-coordinator');
});

it.each([
  ['batch', () => exec(...times(3, (i) => command('copy', 'large', i)))],
  ['memory', () => exec(...times(9, (i) => command('copy', 'large', i)))],
  ['CPU', () => ({ ...command('rpush'), args: times(300_000, () => bytes('k')) })],
])('leaves a request beyond the %s limit to a long command', async (_, build) => {
  const driver = await Driver.open();
  await driver.write('set', 'large', Buffer.alloc(MAX_VALUE_BYTES));
  expect(await driver.send(build())).toBe('over-budget');
  expect(driver.state.descriptor.revision).toBe(1);
});

it('trims a long list with a small entry, and without reading it', async () => {
  let driver = await Driver.open({ node: { pageBytes: DEFAULT_PAGE_BYTES } });
  for (let batch = 0; batch < 16; batch++)
    await driver.write('rpush', 'l', ...times(8000, (i) => i));
  driver = await driver.restart();
  const readPage = vi.spyOn(driver.state, 'readPage');
  const { reply, payload, commit } = await driver.propose(command('ltrim', 'l', 1000, 63_000));
  expect(reply).toBe('OK');
  expect(readPage.mock.calls.length).toBeLessThan(10);
  expect(encodeEntry(payload).length).toBeLessThan(100);
  await commit();
  expect(await driver.read('llen', 'l')).toBe('62001');
  expect(await driver.read('lindex', 'l', -1)).toBe('7000');
});

it('does not repeat a long key for each element, also after a rename', async () => {
  const driver = await Driver.open();
  const long = '{t}'.padEnd(32_000, 'k');
  const push = (key: string): Command => command('rpush', key, ...times(2000, (i) => i));
  expect(await driver.send(push(long))).toBe('2000');
  await driver.write('rename', long, '{t}');
  expect(await driver.send(push('{t}'))).toBe('4000');
  expect(driver.state.counts().bytes).toBeLessThan(long.length);
});

it.each([
  'zrange z 0 -1',
  'zremrangebyscore z 100 400',
  'zunionstore other 2 z z',
  'zrandmember z 20',
])('gives %s the same reply and cost with a cold and a warm cache', async (line) => {
  const request = toRequest(command(...(line.split(' ') as [string])));
  const attempt = ({ state, time }: Driver) => {
    const source = new ShardSource(state, null, request, 1);
    source.begin({ now: at(time), wallOffsetMs: 0 }, null);
    const txn = new BufferedTxn(source, 1);
    return { reply: show(txn.run(request).reply), steps: txn.steps };
  };
  const driver = await Driver.open();
  await driver.write('zadd', 'z', ...times(1000, (i) => [i, i]).flat());
  const unflushed = attempt(driver);
  const restarted = await driver.restart();
  expect([attempt(restarted), attempt(restarted)]).toEqual([unflushed, unflushed]);
});

it('does not rerun a command once for each uncached collection', async () => {
  const driver = await Driver.open();
  await driver.send(exec(...times(1000, (i) => command('sadd', i, i))));
  const { reply, loads } = await (await driver.restart()).propose(
    command('sunionstore', 'all', ...times(1000, (i) => i)),
  );
  expect(reply).toBe('1000');
  expect(loads).toBeLessThan(30);
});

describe('a script that reads many uncached collections without declaring them', () => {
  const run = (body: string): Command => command('eval', body, 0);

  it.each([
    ['hset f v', 'hgetall', 2],
    ['sadd a', 'smembers', 1],
    ['zadd 1 a 2 b', 'zrange 0 -1', 2],
    ['zadd 1 a 2 b', 'zpopmin', 2],
    ['xadd 1 f v', 'xrange - +', 1],
  ])('is rerun once at most: %s, then %s', async (write, read, itemsPerKey) => {
    const call = (line: string): string => {
      const [name, ...args] = line.split(' ').map((token) => `'${token}'`);
      return `redis.call(${[name, 'i', ...args].join(', ')})`;
    };
    const driver = await Driver.open();
    await driver.send(run(`for i = 1, 1000 do ${call(write)} end`));
    const { reply, loads } = await (await driver.restart()).propose(
      run(`local n = 0 for i = 1, 1000 do n = n + #${call(read)} end return n`),
    );
    expect(reply).toBe(String(1000 * itemsPerKey));
    expect(loads).toBeLessThanOrEqual(1);
  });
});
