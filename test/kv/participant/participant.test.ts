/** One shard receives transaction steps late, twice and out of order. */

import * as fc from 'fast-check';
import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { encodeEntry } from '../../../src/kv/entry/codec.js';
import { encodeWrites, FULL_CHUNK_WEIGHT } from '../../../src/kv/entry/intent.js';
import { Evaluator } from '../../../src/kv/evaluation/evaluator.js';
import { LockTable } from '../../../src/kv/locks/lock-table.js';
import type {
  Operation,
  OperationOf,
  OperationResults,
  PrepareItem,
} from '../../../src/kv/operation.js';
import { revision } from '../../../src/shard/ids.js';
import { at, bucketOf, bytes, command, Driver, lockOperation } from '../driver.js';

/** The shard owns `b` and `c`, but not `a`. */
const KEYS = ['b', 'c'];
const ITEMS = KEYS.map((key) => ({ bucket: bucketOf(key) }));

/** Sets the keys to `new`. */
const prepare = (
  token: string,
  first: Partial<PrepareItem> = {},
  keys = KEYS,
  id = 'txn',
): OperationOf<'prepare'> => ({
  kind: 'prepare',
  id,
  leaseMs: 2000,
  participants: Uint8Array.from(['a', ...KEYS], bucketOf),
  items: keys.map((key, i) => {
    const ref = { bucket: bucketOf(key), database: 0, key };
    const value = bytes('new');
    const mutation = { kind: 'string', ref, value, expiresAt: null, patches: null } as const;
    const writes = [{ revision: revision(50), mutation }];
    const item = { bucket: ref.bucket, token, validUntil: Infinity, writes, replies: [] };
    return i === 0 ? { ...item, ...first } : item;
  }),
});
const COMMIT: Operation = { kind: 'resolve', id: 'txn', isCommit: true, items: ITEMS };
const ABORT: Operation = { ...COMMIT, isCommit: false };
const INQUIRE: Operation = { kind: 'inquire', id: 'txn', items: ITEMS };
const FORGET: Operation = { kind: 'forget', items: [{ bucket: bucketOf('b'), id: 'txn' }] };

let driver: Driver;
beforeEach(async () => {
  driver = await Driver.open({ descriptor: { range: { first: 0, last: 127 } } });
  await driver.write('set', 'b', 'old');
});

async function storedRecords(): Promise<number> {
  await driver.node.flush();
  let count = 0;
  for await (const _ of driver.state.records('locks')) count++;
  return count;
}

it('lets a grant block writes and other grants, but not reads', async () => {
  driver.lock('txn', KEYS);
  expect(await driver.read('get', 'b')).toBe('old');
  expect(await driver.write('del', 'b')).toBe('blocked');
  expect(await driver.write('flushdb')).toBe('blocked');
  expect(driver.lock('other', ['b'], { mode: 'shared' })).toBe('blocked');
  expect(driver.lock('other', ['b'], { waits: false })).toBe('denied');
  expect(await driver.write('set', '{b}neighbor', '1')).toBe('OK');
  await driver.send(ABORT);
  expect(await driver.write('del', 'b')).toBe('1');
});

describe('FLUSHDB of another database', () => {
  const flush = () => driver.send({ ...command('flushdb'), database: 1 });

  it('passes a grant and an intent, which then commits', async () => {
    const token = driver.lock('txn', KEYS);
    expect(await flush()).toBe('OK');
    expect(await driver.send(prepare(token))).toBe('[prepared]');
    expect(await flush()).toBe('OK');
    expect(await driver.write('flushall')).toBe('blocked');
    driver = await driver.restart();
    await driver.send(COMMIT);
    expect(await driver.read('mget', 'b', 'c')).toBe('[new, new]');
  });

  it.each([
    ['\0', '\x01', 'OK'],
    ['\x02', '\x03', 'OK'],
    ['\x01a', '\x01b', 'blocked'],
    ['\0', '\x10', 'blocked'],
  ])('beside a lock from %j to %j is %s', async (from, to, outcome) => {
    await driver.send(lockOperation('txn', ['c'], { ranges: [[from, to]] }));
    expect(await flush()).toBe(outcome);
  });

  it('waits for an intent in the only shard, where a restore point precedes it', async () => {
    driver = await Driver.open({ descriptor: { range: { first: 0, last: 255 } } });
    const token = driver.lock('txn', KEYS);
    expect(await flush()).toBe('OK');
    await driver.send(prepare(token));
    expect(await flush()).toBe('blocked');
    await driver.send(COMMIT);
    expect(await flush()).toBe('OK');
  });

  it.each([
    [['\x01b'], 1],
    [['\0b', '\x01b'], null],
  ])('behind a lock on %j, queues the transactions of database %s', async (keys, database) => {
    const items = keys.map((key) => ({ bucket: bucketOf('b'), key, maxValueBytes: 0 }));
    await driver.send(lockOperation('txn', [], { items }));
    const evaluate = vi.spyOn(Evaluator.prototype, 'evaluate');
    onTestFinished(() => evaluate.mockRestore());
    await flush();
    expect(evaluate).toHaveLastReturnedWith(expect.objectContaining({ wants: { database } }));
  });

  it('waits for a script that has yet to find its keys', async () => {
    await driver.send({ ...lockOperation('txn', []), items: ITEMS });
    expect(await flush()).toBe('blocked');
  });
});

it('denies a lock request that its own abort has overtaken', async () => {
  await driver.send(ABORT);
  expect(driver.lock('txn', KEYS)).toBe('denied');
  expect(await driver.write('del', 'b')).toBe('1');
});

it('lets a shared grant block only writers', async () => {
  driver.lock('txn', KEYS, { mode: 'shared' });
  expect(await driver.write('del', 'b')).toBe('blocked');
  expect(driver.lock('other', ['b'])).toBe('blocked');
  expect(driver.lock('other', ['b'], { mode: 'shared' })).toMatch(/^leader/);
});

it('reads a proposed write under a lock', async () => {
  await driver.propose(command('set', 'b', 'proposed'));
  expect((await driver.propose(lockOperation('txn', ['b']))).reply).toContain('proposed');
});

it('blocks inserts into a locked range', async () => {
  await driver.send(lockOperation('txn', ['c'], { ranges: [['\0{b}1', '\0{b}3']] }));
  expect(await driver.write('set', '{b}1', 'x')).toBe('blocked');
  expect(await driver.write('set', '{b}3', 'x')).toBe('OK');
});

it('blocks reads, scans, writes and FLUSHDB with an intent, also after a restart', async () => {
  expect(await driver.send(prepare(driver.lock('txn', KEYS)))).toBe('[prepared]');
  driver = await driver.restart();
  expect(await driver.read('get', 'c')).toBe('locked');
  expect(await driver.read('dbsize')).toBe('locked');
  expect(await driver.write('del', 'b')).toBe('blocked');
  expect(await driver.write('flushdb')).toBe('blocked');
  expect(driver.lock('other', ['b'], { waits: false })).toBe('blocked');
  await driver.send(COMMIT);
  expect(await driver.read('rkv.mget', 'b', 'c')).toBe('[[new, 50, null], [new, 50, null]]');
});

it.each(['in memory', 'stored by bucket', 'in the same entry'])(
  'logs values and replies once, and a follower finds them in an intent that is %s',
  async (where) => {
    const [requestId, text] = [driver.nextRequestId(), 'x'.repeat(1000)];
    const ref = { bucket: bucketOf('b'), database: 0, key: 'b' };
    const writes = [51, 52].map((n) => ({
      revision: revision(n),
      mutation: {
        kind: 'string',
        ref,
        value: bytes(text + n),
        expiresAt: null,
        patches: null,
      } as const,
    }));
    const replies = [{ requestId, bucket: ref.bucket, result: { reply: text } }];
    const prepared = await driver.propose(prepare(driver.lock('txn', KEYS), { writes, replies }));
    const { payload } = await driver.propose(COMMIT);
    expect(encodeEntry(payload).length).toBeLessThan(200);
    if (where === 'in the same entry') payload.batches.unshift(...prepared.payload.batches);
    else await driver.apply(prepared.payload);
    if (where === 'stored by bucket') driver = await driver.restart();
    await driver.apply(payload);
    driver = await driver.restart();
    expect(await driver.read('mget', 'b', 'c')).toBe(`[${text}52, new]`);
    expect(await driver.send(command('del', 'b'), requestId)).toBe(text);
  },
);

it.each([
  ['key', command('set', 'b', 'old', 'px', '1000'), ['get', 'b']],
  ['field', command('hpexpire', 'b', '1000', 'fields', '1', 'f'), ['hget', 'b', 'f']],
] as const)(
  'lets readers see a %s that an intent has only read, until it expires',
  async (_, expire, [name, ...args]) => {
    await driver.write('del', 'b');
    await driver.write('hset', 'b', 'f', 'old', 'other', '1');
    await driver.send(expire);
    await driver.send(prepare(driver.lock('txn', KEYS), { writes: [] }));
    for (const _ of ['in memory', 'stored']) {
      expect(await driver.read(name, ...args)).toBe('old');
      expect(await driver.read('get', 'c')).toBe('locked');
      expect(await driver.write('del', 'b')).toBe('blocked');
      driver = await driver.restart();
    }
    driver.time += 1000;
    await driver.write('set', '{b}later', '1');
    expect(await driver.read(name, ...args)).toBe('locked');
  },
);

it('hides the expiry of a key in a range that an intent has listed', async () => {
  await driver.write('pexpire', 'b', '100');
  const token = driver.lock('txn', [], { items: ITEMS });
  await driver.send(lockOperation('txn', [], { items: ITEMS, ranges: [['\0b', '\0c']] }));
  await driver.send(prepare(token, { writes: [] }, ['c']));
  expect(await driver.read('get', 'b')).toBe('old');
  driver.time += 100;
  expect(await driver.read('get', 'b')).toBe('locked');
  expect(await driver.read('randomkey')).toBe('locked');
});

it('validates a read without its keys only if it owns them, has not changed and has no intent', async () => {
  const readAt = driver.state.descriptor.revision;
  const validate = (key: string) => {
    const items = [{ bucket: bucketOf(key), key: `\0${key}`, maxValueBytes: 0, readAt }];
    return driver.readRaw({ kind: 'read-keys', onLocked: 'fail', items });
  };
  expect(await validate('b')).toMatchObject({ result: { results: [] } });
  expect(await validate('a')).toEqual({ kind: 'moved' });
  await driver.send(prepare(driver.lock('txn', KEYS)));
  expect(await validate('b')).toMatchObject({ result: null });
  await driver.send(COMMIT);
  expect(await validate('b')).toMatchObject({
    result: { results: [{ snapshot: { revision: 50 } }] },
  });
});

it('frees the keys as soon as the resolve is proposed', async () => {
  await driver.send(prepare(driver.lock('txn', KEYS)));
  await driver.propose(COMMIT);
  expect((await driver.propose(lockOperation('next', ['b']))).reply).toContain('new');
});

it('refuses a prepare after a change of leader, even if the lock is delivered again', async () => {
  const token = driver.lock('txn', KEYS);
  driver = await driver.restart();
  await driver.write('set', 'b', 'newer');
  driver.lock('txn', KEYS);
  expect(await driver.send(prepare(token))).toBe('[conflict]');
});

it('refuses a prepare once recovery has found the intent missing', async () => {
  const token = driver.lock('txn', KEYS);
  expect(await driver.send(INQUIRE)).toBe('missing');
  expect(await driver.send(prepare(token))).toBe('[conflict]');
});

it('reports an attempt as prepared only if all of its buckets are', async () => {
  await driver.send(prepare(driver.lock('txn', KEYS), {}, ['b']));
  expect(await driver.send({ ...INQUIRE, items: ITEMS.slice(0, 1) })).toBe('prepared');
  expect(await driver.send(INQUIRE)).toBe('missing');
});

it('keeps a commit marker through an abort, FLUSHALL and a restart, until it is forgotten', async () => {
  const step = prepare(driver.lock('txn', KEYS));
  for (const each of [step, FORGET, COMMIT, ABORT]) await driver.send(each);
  expect(await driver.read('get', 'b')).toBe('new');
  expect(await driver.write('flushall')).toBe('OK');
  driver = await driver.restart();
  expect(await driver.send(INQUIRE)).toBe('committed');
  expect(await driver.send(step)).toBe('[prepared]');
  await driver.send(FORGET);
  expect(await driver.send(INQUIRE)).toBe('missing');
  expect(await storedRecords()).toBe(0);
});

it('stores only the intents that exist at a flush', async () => {
  await driver.send(prepare(driver.lock('txn', KEYS)));
  expect(await storedRecords()).toBe(KEYS.length);
  await driver.send(ABORT);
  expect(await storedRecords()).toBe(0);
  expect(await driver.read('get', 'b')).toBe('old');
});

it('does not apply writes again when every step is delivered again', async () => {
  const steps = [prepare(driver.lock('txn', KEYS)), COMMIT, FORGET];
  for (const step of steps) await driver.send(step);
  await driver.write('set', 'b', 'newer');
  driver.lock('txn', KEYS);
  for (const step of steps) await driver.send(step);
  expect(await driver.read('get', 'b')).toBe('newer');
});

it('runs no other try of a request while its intent is undecided, and none after it commits', async () => {
  const requestId = driver.nextRequestId();
  const replies = [{ requestId, bucket: bucketOf('b'), result: { reply: 'done' } }];
  const retry = (id: string) =>
    driver.send(prepare(driver.lock(id, ['{b}other']), { replies }, ['{b}other'], id));
  await driver.send(prepare(driver.lock('txn', KEYS), { replies }));
  expect(await driver.send(command('incr', '{b}other'), requestId)).toBe('blocked');
  expect(await retry('second')).toBe('[conflict]');
  await driver.send(COMMIT);
  expect(await driver.send(command('incr', '{b}other'), requestId)).toBe('done');
  expect(await retry('third')).toMatch(/^\[duplicate, .*\[done\]\]$/);
});

it("answers the retry of a committed group with the group's result, and not a member's", async () => {
  const requestId = driver.nextRequestId();
  const replies = [
    {
      requestId: { ...requestId, session: 'c'.repeat(16) },
      bucket: bucketOf('b'),
      result: { reply: 2 },
    },
    { requestId, bucket: bucketOf('c'), result: { memberResults: ['first', 2] } },
  ];
  const attempt = (id: string) => {
    const operation = prepare(driver.lock(id, KEYS), {}, KEYS, id);
    const items = operation.items.map((item, i) => ({ ...item, replies: [replies[i]!] }));
    return driver.send({ ...operation, items });
  };
  expect(await attempt('txn')).toBe('[prepared]');
  await driver.send(COMMIT);
  expect(await attempt('retry')).toMatch(/^\[duplicate, .*first, 2/);
});

it('stores no reply that was acknowledged before the resolve', async () => {
  const replies = [
    { requestId: driver.nextRequestId(), bucket: bucketOf('b'), result: { reply: 'done' } },
  ];
  await driver.send(prepare(driver.lock('txn', KEYS), { replies }));
  await driver.write('set', '{b}later', '1');
  await driver.send(COMMIT);
  const { counts } = driver.machine.sessions;
  expect((await driver.restart()).machine.sessions.counts).toEqual(counts);
});

it('refuses a prepare if a reader may have seen a locked key expire', async () => {
  const token = driver.lock('txn', KEYS);
  driver.time += 10;
  expect(await driver.send(prepare(token, { validUntil: driver.time }))).toBe('[key-expired]');
});

it('blocks reads with staged locks, which do not count as prepared', async () => {
  const token = driver.lock('txn', KEYS);
  const chunk = { bucket: bucketOf('b'), keys: ['\0b'], writes: encodeWrites([]), weight: 1 };
  const items = [{ ...chunk, token, sequence: 0, firstKeyExpiry: at(driver.time + 10) }];
  await driver.send({ kind: 'stage', id: 'txn', leaseMs: 2000, items });
  expect(await driver.read('get', 'b')).toBe('locked');
  expect(await driver.read('randomkey')).toContain('b');
  driver.time += 10;
  expect(await driver.read('randomkey')).toBe('locked');
  expect(await driver.send(INQUIRE)).toBe('missing');
  await driver.send(ABORT);
  expect(await driver.read('get', 'b')).toBe('old');
});

/** Prepares a long command with one full chunk for each key, so that it takes several resolves. */
async function prepareInChunks(): Promise<void> {
  const token = driver.lock('txn', KEYS, { isLong: true });
  const { items } = prepare(token);
  const chunks = items.map(({ bucket, writes }, sequence) => {
    const keys = [`\0${KEYS[sequence]}`];
    return {
      bucket,
      token,
      sequence,
      keys,
      writes: encodeWrites(writes),
      weight: FULL_CHUNK_WEIGHT,
    };
  });
  await driver.send({ kind: 'stage', id: 'txn', leaseMs: 2000, items: chunks });
  await driver.send({ ...prepare(token), items: items.map((item) => ({ ...item, writes: [] })) });
}

it('ignores an abort once it has applied a chunk', async () => {
  await prepareInChunks();
  await driver.send(COMMIT);
  expect([await driver.read('get', 'b'), await driver.read('get', 'c')]).toEqual(['new', 'locked']);
  // After `rkv recover`, another shard's recovery may hear `missing`, and nothing from this shard.
  for (const step of [ABORT, ABORT, COMMIT, COMMIT]) await driver.send(step);
  expect(await driver.read('mget', 'b', 'c')).toBe('[new, new]');
});

it('applies no chunk once it has dropped one', async () => {
  const before = await driver.read('mget', 'b', 'c');
  await prepareInChunks();
  // After `rkv recover`, a later recovery may hear `committed` from a shard that was unavailable.
  for (const step of [ABORT, COMMIT, COMMIT, COMMIT]) await driver.send(step);
  expect(await driver.read('mget', 'b', 'c')).toBe(before);
});

it.each(['leader', 'follower'])(
  'resolves the same buckets on both replicas if the %s has restarted',
  async (restarted) => {
    const options = { descriptor: { range: { first: 0, last: 127 } } };
    const replicas = { leader: await Driver.open(options), follower: await Driver.open(options) };
    const replicate = async (step: Operation): Promise<void> => {
      const { payload, commit } = await replicas.leader.propose(step);
      await Promise.all([commit(), replicas.follower.apply(payload)]);
    };
    const read = () =>
      Promise.all(
        Object.values(replicas).flatMap((each) => KEYS.map((key) => each.read('get', key))),
      );
    await replicate(prepare(replicas.leader.lock('txn', KEYS)));
    const role = restarted as keyof typeof replicas;
    replicas[role] = await replicas[role].restart();
    await replicate({ ...COMMIT, items: ITEMS.slice(0, 1) });
    expect(await read()).toEqual(['new', 'locked', 'new', 'locked']);
    await replicate(COMMIT);
    expect(await read()).toEqual(['new', 'new', 'new', 'new']);
  },
);

it('sees the intents that a new leader applies after recovery has asked it for a grant', async () => {
  const next = new Evaluator(driver.machine, 'next');
  expect(next.holdsGrant('txn')).toBe(false);
  await driver.send(prepare(driver.lock('txn', KEYS)));
  const time = { now: at(driver.time), wallOffsetMs: 0 };
  expect(next.evaluate({ work: INQUIRE, requestId: null }, time)).toMatchObject({
    outcome: { result: 'prepared' },
  });
});

describe('a leader asserts', () => {
  const stage = (token: string, key: string): Operation => {
    const chunk = {
      bucket: bucketOf(key),
      keys: [`\0${key}`],
      writes: encodeWrites([]),
      weight: 1,
    };
    return { kind: 'stage', id: 'txn', leaseMs: 2000, items: [{ ...chunk, token, sequence: 0 }] };
  };

  it('that a written key is locked', async () => {
    const step = prepare(driver.lock('txn', ['b']), {}, ['{b}unlocked']);
    await expect(driver.send(step)).rejects.toThrow('a written key must be locked');
  });

  it('that a staged key is locked', async () => {
    const step = stage(driver.lock('txn', ['b']), '{b}unlocked');
    await expect(driver.send(step)).rejects.toThrow('only keys of its grant');
  });

  it.each([
    ['an intent', (token: string) => prepare(token)],
    ['a chunk', (token: string) => stage(token, 'b')],
  ])('that no other attempt holds a key of %s', async (_, step) => {
    const token = driver.lock('txn', KEYS);
    const overlook = vi.spyOn(LockTable.prototype, 'findConflict').mockReturnValue(undefined);
    driver.lock('other', ['b'], { mode: 'shared' });
    overlook.mockRestore();
    await expect(driver.send(step(token))).rejects.toThrow('conflicting locks');
  });

  it('that a read-only attempt logs no intent', async () => {
    const step = prepare(driver.lock('txn', ['b'], { mode: 'shared' }), { writes: [] }, ['b']);
    await expect(driver.send(step)).rejects.toThrow('a read-only attempt');
  });

  it('that recovery would ask each prepared bucket', async () => {
    const participants = Uint8Array.of(bucketOf('b'));
    const step = { ...prepare(driver.lock('txn', KEYS)), participants };
    await expect(driver.send(step)).rejects.toThrow('must be a participant');
  });

  it('that writes and replies are in their own buckets', async () => {
    const token = driver.lock('txn', KEYS);
    const { writes, bucket } = prepare(token).items[1]!;
    await expect(driver.send(prepare(token, { writes }))).rejects.toThrow('its own bucket');
    const replies = [{ requestId: driver.nextRequestId(), bucket, result: { reply: 1 } }];
    await expect(driver.send(prepare(token, { replies }))).rejects.toThrow('its primary bucket');
  });

  it("that an attempt does not release another's lock", async () => {
    const granted = vi.spyOn(LockTable.prototype, 'grant');
    driver.lock('txn', ['b']);
    const [grant] = granted.mock.calls[0]!;
    granted.mockRestore();
    driver.lock('other', ['c']);
    grant.keys.push('\0c');
    await expect(driver.send(ABORT)).rejects.toThrow('a lock must be indexed');
  });

  it('nothing that late or repeated operations can violate', async () => {
    const OTHER = ['{b}other', 'c'];
    const late = fc.array(fc.nat(), { minLength: 20, maxLength: 40 });
    const property = fc.property(late, async (choices) => {
      driver = await Driver.open({ descriptor: { range: { first: 0, last: 127 } } });
      const sent: Operation[] = [];
      for (const choice of choices) {
        const [id, keys] = choice % 2 === 0 ? ['txn', KEYS] : ['other', OTHER];
        const pick = choice >> 1;
        if (pick % 16 === 0) driver = await driver.restart();
        else if (pick % 16 > 4 && sent.length > 0)
          await driver.send(sent[(pick >> 4) % sent.length]!);
        else {
          // A coordinator uses a token only for the keys that it has locked under it.
          const token = driver.lock(id, keys);
          sent.push(
            lockOperation(id, keys.slice(0, 1)),
            { ...stage(token, 'c'), id } as Operation,
            prepare(token, {}, keys, id),
            ...keys.map((key) => prepare(token, {}, [key], id)),
            ...[INQUIRE, COMMIT, ABORT].map((step) => ({ ...step, id })),
          );
        }
      }
    });
    await fc.assert(property, { numRuns: 50 });
  });
});

describe('a lock on a missing key counts from', () => {
  /** Locks the keys 100 ms later, and returns for how long they had been unused. */
  function unusedMs(...keys: string[]): number | undefined {
    driver.time += 100;
    const { time } = driver;
    const evaluation = driver.evaluator.evaluate(
      { work: lockOperation(`probe${time}`, keys), requestId: null },
      { now: at(time), wallOffsetMs: 0 },
    );
    const { unusedSince } = (evaluation as { result: OperationResults['lock'] }).result.grant!;
    driver.evaluator.expireGrants(at(Infinity));
    return unusedSince && time - unusedSince;
  }

  async function readInTransaction(key: string, options: Partial<OperationOf<'lock'>> = {}) {
    await driver.send(lockOperation('txn', [key], options));
    const operation = prepare(driver.lock('txn', [key]), { writes: [] }, [key]);
    expect(await driver.send(operation)).toBe('[prepared]');
    await driver.send(COMMIT);
  }

  beforeEach(async () => {
    await driver.write('set', '{b}expired', 1, 'px', 500);
    expect(unusedMs('c')).toBe(0);
    driver.time += 1000;
  });

  it.for<[string, string, () => Promise<unknown>]>([
    ['its proposed deletion', 'b', () => driver.propose(command('del', 'b'))],
    ['its purge', '{b}expired', () => driver.write('rkv.purge', '{b}expired')],
    ['a flush', 'b', () => driver.write('flushdb')],
    ['a write that found it missing', 'c', () => driver.write('sunionstore', 'b', 'c')],
    ['a transaction that found it missing', 'c', () => readInTransaction('c')],
    ['a long command that found it missing', 'c', () => readInTransaction('c', { isLong: true })],
    ['a listing', 'c', () => readInTransaction('b', { ranges: [['\0c', '\0d']] })],
  ])('no earlier than %s', async ([, key, use]) => {
    await use();
    expect(unusedMs('{b}other', key)).toBeLessThanOrEqual(100);
  });

  it('no earlier than a split or merge, which replaces the lock table', () => {
    const { machine, state } = driver;
    machine.locks = LockTable.copyOf([machine.locks], state.descriptor.range);
    expect(unusedMs('c')).toBe(0);
  });

  it('before the writes to other keys', async () => {
    await driver.write('del', 'b');
    expect(unusedMs('c')).toBe(1100);
  });

  it('now, if another key is stored', () => {
    expect([unusedMs('c', 'b'), unusedMs('{b}expired')]).toEqual([undefined, undefined]);
  });
});

it('counts the uses recorded for a long write as lock memory, and frees them in an idle shard', async () => {
  const { evaluator } = driver;
  driver.lock('txn', KEYS, { isLong: true });
  const grantBytes = evaluator.lockBytes;
  await driver.write('del', ...Array.from({ length: 100 }, (_, i) => `{b}${i}`));
  evaluator.expireGrants(at(0));
  expect(evaluator.lockBytes - grantBytes).toBeGreaterThan(100 * 32);
  evaluator.expireGrants(at(Infinity));
  expect(evaluator.lockBytes).toBe(0);
});
