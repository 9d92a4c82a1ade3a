/** Interactive transactions. Each interleaving is forced by running one transaction inside another. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import type {
  Client,
  Isolation,
  Transaction,
  TransactionOptions,
  TransactionScanOptions,
} from '../../../src/index.js';
import { PROJECT } from '../support.js';
import { connectToEmptyNode, useNode } from './support.js';

const node = useNode();
let client: Client;
beforeEach(async () => {
  client = await connectToEmptyNode(node.grpc);
  expect(client.shardOf('a')).not.toBe(client.shardOf('b'));
  await client.mset(Object.entries({ a: '1', b: '1' }));
});

const read = async (source: Pick<Transaction, 'get'>, key: string) =>
  Number((await source.get(key))?.value ?? 0);
const total = async (source: Pick<Transaction, 'get'>) =>
  (await read(source, 'a')) + (await read(source, 'b'));

type Body<T = void> = (tx: Transaction, pause: () => Promise<unknown>) => Promise<T>;

/** Runs `second` to completion the first time that `first` pauses. Returns the result of `first`. */
function interleave<T>(options: TransactionOptions, first: Body<T>, second: Body): Promise<T> {
  let secondRun: Promise<void> | undefined;
  const pause = () => {
    secondRun ??= client.transaction((tx) => second(tx, async () => undefined), options);
    return secondRun;
  };
  return client.transaction((tx) => first(tx, pause), options);
}

const increment: Body = async (tx, pause) => {
  const value = await read(tx, 'a');
  await pause();
  tx.set('a', String(value + 1));
};
const transfer: Body = async (tx) => {
  tx.set('a', '0');
  tx.set('b', '2');
};
const audit: Body<number> = async (tx, pause) => {
  const a = await read(tx, 'a');
  await pause();
  return a + (await read(tx, 'b'));
};

/** Each function returns whether its anomaly occurred. */
const ANOMALIES: Record<string, (options: TransactionOptions) => Promise<boolean>> = {
  async 'Dirty read'(options) {
    const seen = await client.transaction((tx) => {
      tx.set('a', '7');
      return client.transaction((reader) => read(reader, 'a'), options);
    }, options);
    return seen !== 1;
  },
  async 'Lost update'(options) {
    await interleave(options, increment, increment);
    return (await read(client, 'a')) !== 3;
  },
  'Read skew': async (options) => (await interleave(options, audit, transfer)) !== 2,
  async 'Write skew'(options) {
    const leaveUnlessLast =
      (key: string): Body =>
      async (tx, pause) => {
        if ((await total(tx)) === 2) tx.set(key, '0');
        await pause();
      };
    await interleave(options, leaveUnlessLast('a'), leaveUnlessLast('b'));
    return (await total(client)) !== 1;
  },
  async Phantom(options) {
    const bookIfFree =
      (key: string): Body =>
      async (tx, pause) => {
        if ((await tx.scan({ prefix: 'room:' })).length === 0) tx.set(key, '');
        await pause();
      };
    await interleave(options, bookIfFree('room:1'), bookIfFree('room:2'));
    return (await client.count({ prefix: 'room:' })) !== 1;
  },
};

describe.each(Object.entries(ANOMALIES))('%s', (name, occurs) => {
  const guide = readFileSync(join(PROJECT, 'docs/guide/transactions.md'), 'utf8').split('\n');
  const cells = guide.find((line) => line.startsWith(`| ${name} |`))!.match(/prevented|possible/g)!;
  const levels: Isolation[] = ['serializable', 'repeatable-read', 'read-committed'];
  it.each(levels.map((level, i) => [cells[i], level] as const))(
    'is %s under %s',
    async (documented, isolation) => {
      expect((await occurs({ isolation })) ? 'possible' : 'prevented').toBe(documented);
    },
  );
});

it('reads its own writes, and rolls them back on an exception', async () => {
  const failure = new Error('undo');
  const outcome = client.transaction(async (tx) => {
    tx.del('a');
    tx.set('c', '3');
    const keys = async (options = {}) => (await tx.scan(options)).map(({ key }) => key).join();
    expect([await tx.get('a'), await read(tx, 'c')]).toEqual([null, 3]);
    expect(await keys()).toBe('b,c');
    expect(await keys({ limit: 1 })).toBe('b');
    expect(await keys({ limit: 1, reverse: true })).toBe('c');
    throw failure;
  });
  await expect(outcome).rejects.toBe(failure);
  expect([await read(client, 'a'), await client.get('c')]).toEqual([1, null]);
});

it('retries a callback that throws because of inconsistent reads', async () => {
  const strictAudit: Body = async (tx, pause) => expect(await audit(tx, pause)).toBe(2);
  await interleave({}, strictAudit, transfer);
});

it('gives up after maxAttempts and writes nothing', async () => {
  const outcome = client.transaction(
    async (tx) => {
      tx.set('c', String(await read(tx, 'a')));
      await client.incr('a');
    },
    { maxAttempts: 3 },
  );
  await expect(outcome).rejects.toMatchObject({ code: 'TXN_CONFLICT', kind: 'refused' });
  expect([await read(client, 'a'), await client.get('c')]).toEqual([4, null]);
});

it.each<[TransactionScanOptions, string, number]>([
  [{ limit: 1 }, 'SET A 1', 2],
  [{ limit: 1 }, 'MSET aa 1 b 2', 1],
  [{ limit: 1, reverse: true }, 'SET c 1', 2],
  [{ limit: 1, reverse: true }, 'SET aa 1', 1],
  [{ limit: 3 }, 'SET z 1', 2],
  [{ to: 'b' }, 'DEL b', 1],
  [{}, 'RENAME a c', 2],
  [{}, 'HSET h f v', 2],
])('a scan of %j followed by %s takes %d attempts', async (range, line, expected) => {
  const [name = '', ...args] = line.split(' ');
  let attempts = 0;
  await client.transaction(async (tx) => {
    await tx.scan(range);
    if (++attempts === 1) await client.call(name, args);
  });
  expect(attempts).toBe(expected);
});

it('scans and deletes a range of several pages in another database', async () => {
  const options = { database: 3 };
  await client.mset(
    Array.from({ length: 2100 }, (_, i) => [`k${i}`, ''] as const),
    options,
  );
  await client.transaction(
    async (tx) => {
      for (const { key } of await tx.scan()) tx.del(key);
    },
    { ...options, maxAttempts: 1 },
  );
  expect([await client.count(options), await client.count()]).toEqual([0, 2]);
});

it('admits no phantoms among concurrent commits', async () => {
  const book = (guest: number) =>
    client.transaction(async (tx) => {
      if ((await tx.scan({ prefix: 'seat:' })).length < 3) tx.set(`seat:${guest}`, '');
    });
  await Promise.all(Array.from({ length: 6 }, (_, guest) => book(guest)));
  expect(await client.count({ prefix: 'seat:' })).toBe(3);
});

it('rejects unsupported options, and use after the end', async () => {
  for (const options of [{ isolation: 'snapshot' }, { maxAttempts: 0 }, { idempotencyKey: 'x' }])
    await expect(client.transaction(total, options as never)).rejects.toMatchObject({
      code: 'USAGE',
    });
  const ended = await client.transaction((tx) => tx);
  expect(() => ended.set('a', '2')).toThrow('has ended');
});

it('validates a read whose WRONG_TYPE error the callback caught', async () => {
  await client.call('RPUSH', ['list', 'x']);
  const seen = await interleave(
    {},
    async (tx, pause) => {
      const outcome = await tx.get('list').catch(({ code }) => code);
      await pause();
      return { outcome, a: await read(tx, 'a') };
    },
    async (tx) => {
      tx.del('list');
      tx.set('a', '2');
    },
  );
  expect(seen).toEqual({ outcome: null, a: 2 });
});
