/** Locks against the real command handlers, with a manual clock and a faulty network. */
import { PassThrough } from 'node:stream';
import { setImmediate as settle } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { encodeConditionalTxn, type TxnResult } from '../../src/api/conditional-txn.js';
import { writeCall } from '../../src/api/kv-calls.js';
import { type Reply, unwrapReply } from '../../src/api/reply.js';
import { type LockDeps, type LockOptions, LockRequest } from '../../src/client/lock.js';
import { copyBytes } from '../../src/common/bytes.js';
import { sleep } from '../../src/common/clock.js';
import { RkvError } from '../../src/common/errors.js';
import { command, MemoryKeyspace, type Token } from '../kv/support/memory-keyspace.js';
import { manualClock } from '../support/manual-clock.js';

const TTL_MS = 6000;
const UNKNOWN = new RkvError('OUTCOME_UNKNOWN', 'no response');

/** Takes over one transaction. `apply` runs it on the server. */
type Fault = (apply: () => TxnResult) => Promise<TxnResult>;

const loseReply: Fault = async (apply) => {
  apply();
  throw UNKNOWN;
};

function setUp() {
  const clock = manualClock();
  const keyspace = new MemoryKeyspace();
  const closed = new AbortController();
  const events = new PassThrough({ objectMode: true });
  const faults: Fault[] = [];
  const sent = { count: 0 };
  const run = <T extends Reply>(name: string, ...args: Token[]): T => {
    keyspace.now = clock.wall();
    return unwrapReply(keyspace.execute(command(name, ...args)));
  };
  const client: LockDeps['client'] = {
    async txn(request) {
      sent.count++;
      const { name, args, decode } = encodeConditionalTxn(request);
      const apply = () => decode(run(name, ...args));
      return faults.shift()?.(apply) ?? apply();
    },
    cad: async (key, value) =>
      writeCall('rkv.del', []).decode(run('rkv.del', key, 'IFEQ', value), copyBytes),
    watch({ signal }) {
      if (signal?.aborted) return new PassThrough().end();
      signal?.addEventListener('abort', () => events.end());
      return events;
    },
  };
  return {
    clock,
    closed,
    events,
    faults,
    sent,
    run,
    stored: () => run('get', 'lock:a')?.toString(),
    acquire: (options: LockOptions = {}) =>
      new LockRequest({ client, clock, closed: closed.signal }, 'a', 'me', {
        ttlMs: TTL_MS,
        ...options,
      }).acquire(),
    async advance(ms: number) {
      await settle();
      for (let elapsed = 0; elapsed < ms; elapsed += 100) {
        clock.advance(100);
        await settle();
      }
    },
  };
}

it('keeps its condition through renewals, including failed ones', async () => {
  const { acquire, advance, faults, stored, clock } = setUp();
  const lock = await acquire();
  faults.push(loseReply, () => Promise.reject(new RkvError('NO_LEADER', 'election')));
  await advance(3 * TTL_MS);
  expect(lock.signal.aborted).toBe(false);
  expect(stored()).toBe(lock.condition.value);
  expect(await lock.release()).toBe(true);
  expect(stored()).toBeUndefined();
  expect(clock.pendingTimers).toBe(0);
});

it('gives up before the key expires, even after a slow reply', async () => {
  const { acquire, advance, faults, run, clock } = setUp();
  const lock = await acquire();
  const delayReply: Fault = async (apply) => (await Promise.all([apply(), sleep(clock, 2500)]))[0];
  faults.push(delayReply, () => new Promise(() => undefined));
  while (!lock.signal.aborted) await advance(100);
  expect(lock.signal.reason.code).toBe('LOCK_LOST');
  expect(run('pttl', 'lock:a')).toBe(TTL_MS / 3);
});

it("neither renews nor releases the next holder's lock", async () => {
  const { acquire, advance, run, stored } = setUp();
  const first = await acquire();
  run('del', 'lock:a');
  const second = await acquire();
  await advance(TTL_MS / 6);
  expect(first.signal.reason.code).toBe('LOCK_LOST');
  expect(await first.release()).toBe(false);
  expect(stored()).toBe(second.condition.value);
  expect(second.fencingToken).toBeGreaterThan(first.fencingToken);
});

it('is not granted by a reply that arrives after a pause', async () => {
  const { acquire, faults, clock } = setUp();
  faults.push(async (apply) => {
    const result = apply();
    clock.stall(TTL_MS + 1);
    return result;
  });
  await expect(acquire({ waitMs: 0 })).rejects.toMatchObject({ code: 'TIMEOUT' });
});

it('does not wait for its own attempt whose reply was lost', async () => {
  const { acquire, advance, faults, stored } = setUp();
  faults.push(loseReply);
  const [lock] = await Promise.all([acquire({ waitMs: 200 }), advance(200)]);
  expect(stored()).toBe(lock.condition.value);
});

it('undoes an attempt with an unknown outcome when it gives up', async () => {
  const { acquire, faults, stored } = setUp();
  faults.push(loseReply);
  await expect(acquire({ waitMs: 0 })).rejects.toBe(UNKNOWN);
  expect(stored()).toBeUndefined();
});

it('is not restored by a delayed attempt', async () => {
  const { acquire, advance, faults, stored } = setUp();
  let applyLate: (() => TxnResult) | undefined;
  faults.push(async (apply) => {
    applyLate = apply;
    throw UNKNOWN;
  });
  const [lock] = await Promise.all([acquire(), advance(100)]);
  await lock.release();
  expect(applyLate?.().succeeded).toBe(true);
  expect(stored()).not.toBe(lock.condition.value);
});

it.each(['created', 'delete', 'expire', 'flush'])(
  'waits without polling until %s',
  async (type) => {
    const { acquire, advance, run, events, sent } = setUp();
    run('set', 'lock:a', 'id other');
    const acquired = acquire();
    events.write({ type: 'put', revision: 2 });
    events.write({ type: 'progress' });
    await advance(10 * TTL_MS);
    run('del', 'lock:a');
    events.write({ type, revision: 3 });
    await acquired;
    expect(sent.count).toBe(2);
  },
);

it('names the holder when the wait ends', async () => {
  const { acquire, advance, run } = setUp();
  run('set', 'lock:a', 'id host:1');
  await expect(Promise.all([acquire({ waitMs: 500 }), advance(500)])).rejects.toMatchObject({
    code: 'LOCK_HELD',
    message: "lock 'a' is held by host:1",
  });
});

it('ends holders and waiters when the client closes', async () => {
  const { acquire, closed, clock } = setUp();
  const lock = await acquire();
  const waiter = acquire();
  await settle();
  closed.abort();
  await expect(waiter).rejects.toMatchObject({ code: 'CANCELLED' });
  expect(lock.signal.reason.code).toBe('LOCK_LOST');
  expect(clock.pendingTimers).toBe(0);
});

it.each([{ ttlMs: 10 }, { waitMs: -1 }, { timeoutMs: 5 }])('rejects %j', (options) => {
  expect(() => setUp().acquire(options as LockOptions)).toThrow(RkvError);
});
