import { describe, expect, it, vi } from 'vitest';
import { errorReply, type Result } from '../../../src/api/reply.js';
import { RebalanceGrace } from '../../../src/cluster/router/rebalance-grace.js';
import type { Routing } from '../../../src/cluster/router/routing-table.js';
import type { Requester } from '../../../src/cluster/router/types.js';
import { type QueuePermit, TransactionQueue } from '../../../src/cluster/txn/group-commit.js';
import type { Transaction } from '../../../src/cluster/txn/transaction.js';
import { RkvError } from '../../../src/common/errors.js';
import { commandRequest, groupRequest } from '../../../src/kv/request.js';
import { groupId } from '../../../src/shard/ids.js';
import { bucketOf } from '../../kv/driver.js';
import { command } from '../../kv/support/memory-keyspace.js';
import { manualClock } from '../../support/manual-clock.js';
import {
  environment,
  inDoubt,
  MSET,
  newTransaction,
  TIMEOUT_MS,
  type TransactionOptions,
  withClientId,
} from './support.js';

/** Queues requests behind a running one. Returns the result or error of each, or `alone`. */
async function runQueued(requests: TransactionOptions[], response: Result | RkvError) {
  const clock = manualClock();
  const groups: Transaction[] = [];
  const queue = new TransactionQueue(environment(clock), async (group, permit) => {
    permit.end();
    groups.push(group);
    return response;
  });
  const running = (await queue.wait(newTransaction({}, clock))) as QueuePermit;
  const outcomes = requests.map(async (options) => {
    const waited = await queue.wait(newTransaction(options, clock));
    if (waited.kind === 'committed') return waited.result;
    if (waited.kind === 'failed') return waited.error;
    (waited as QueuePermit).end();
    return 'alone';
  });
  running.end();
  return { outcomes: await Promise.all(outcomes), groups };
}

const TWO_REPLIES = { memberResults: [1, 2] };

it('gives each member its own reply and messages', async () => {
  const messages = [['channel', Buffer.from('__keyspace@0__:a'), Buffer.from('set')]] as const;
  const { outcomes } = await runQueued([{}, {}], { memberResults: [1, { reply: 2, messages }] });
  expect(outcomes).toEqual([{ reply: 1 }, { reply: 2, messages }]);
});

it('queues the members beyond the committed prefix again', async () => {
  const pipeline = { work: groupRequest([MSET, MSET]) };
  const { outcomes } = await runQueued([{}, pipeline, {}], TWO_REPLIES);
  expect(outcomes).toEqual([{ reply: 1 }, { memberResults: [2] }, 'alone']);
});

it("lists the members that have a client's ID", async () => {
  const { groups } = await runQueued([{}, { identity: withClientId(7) }], TWO_REPLIES);
  expect(groups).toMatchObject([
    { memberIds: [{ index: 1, requestId: { sequence: 7 }, bucket: MSET.primaryBucket }] },
  ]);
});

/** A group that has queued again. Its second member has the client's ID 7. */
const REQUEUED = {
  work: groupRequest([MSET, MSET]),
  memberIds: [{ index: 1, requestId: inDoubt(7).requestId, bucket: 9 }],
};

it("keeps the members' IDs of a group that joins another", async () => {
  const { groups, outcomes } = await runQueued([{}, REQUEUED], { memberResults: [1, 2, 3] });
  expect(groups).toMatchObject([
    { memberIds: [{ index: 2, requestId: { sequence: 7 }, bucket: 9 }] },
  ]);
  expect(outcomes).toEqual([{ reply: 1 }, { memberResults: [2, 3] }]);
});

it.each<[string, TransactionOptions, TransactionOptions]>([
  ['two tries of one request', { identity: withClientId() }, { identity: withClientId() }],
  ['a request in doubt with a later one', { identity: inDoubt() }, {}],
  ['a request in doubt with an earlier one', {}, { identity: inDoubt() }],
  ['a group with a later try of its member', REQUEUED, { identity: withClientId(7) }],
  ['a group with an earlier try of its member', { identity: withClientId(7) }, REQUEUED],
  ['a group in doubt with a request', {}, { ...REQUEUED, identity: inDoubt() }],
  ['the requests of two users', { user: 'ann' }, { user: 'bob' }],
])('does not combine %s', async (_, first, second) => {
  expect((await runQueued([first, second], TWO_REPLIES)).outcomes).toEqual(['alone', 'alone']);
});

it('lets the members run alone only if the group has not been applied', async () => {
  for (const refusal of [new RkvError('FULL', 'full'), { reply: errorReply('CANCELLED', 'ERR') }])
    expect((await runQueued([{}, {}], refusal)).outcomes).toEqual(['alone', 'alone']);
  const lost = new RkvError('OUTCOME_UNKNOWN', 'lost');
  expect((await runQueued([{}, {}], lost)).outcomes).toEqual([lost, lost]);
});

describe('while the node is shedding load', () => {
  const refusal = new RkvError('OVERLOADED', 'shed');
  const shedder = { refusalFor: ({ hasLeft }: Requester) => (hasLeft ? refusal : null) };
  const client = (hasLeft: boolean) => ({ requester: { hasLeft }, shedder });

  it('does not queue a transaction whose client has left', async () => {
    const { outcomes } = await runQueued([client(true), client(false)], TWO_REPLIES);
    expect(outcomes).toEqual([refusal, 'alone']);
  });

  it.each([inDoubt(), withClientId()])('keeps one that may have other tries', (identity) => {
    expect(newTransaction({ ...client(true), identity }).shedding).toBeNull();
  });

  it('sheds a group only once all its clients have left', async () => {
    const members = [client(false), client(false)];
    const [group] = (await runQueued(members, TWO_REPLIES)).groups;
    members[0]!.requester.hasLeft = true;
    expect(group!.shedding).toBeNull();
    members[1]!.requester.hasLeft = true;
    expect(group!.shedding).toEqual({ kind: 'failed', error: refusal });
    group!.next({ kind: 'unknown', identity: inDoubt() });
    expect(group!.shedding).toBeNull();
  });
});

it('does not queue a request behind itself if it names a key twice', async () => {
  const work = commandRequest(command('del', 'x', 'y', 'x'));
  expect((await runQueued([{ work }], TWO_REPLIES)).outcomes).toEqual(['alone']);
});

it('tells every member while a group in doubt waits for a long command', async () => {
  const clock = manualClock();
  const onLong = vi.fn();
  const queue = new TransactionQueue(environment(clock), (group, permit) => {
    group.next({ kind: 'unknown', identity: inDoubt() });
    group.next({ kind: 'busy' });
    permit.end();
    return new Promise(() => undefined);
  });
  const running = (await queue.wait(newTransaction({}, clock))) as QueuePermit;
  for (const _ of [1, 2]) void queue.wait(newTransaction({ onLong }, clock));
  const later = queue.wait(newTransaction({ user: 'ann' }, clock));
  running.end();
  expect((await later).kind).toBe('permit');
  expect(onLong).toHaveBeenCalledTimes(2);
});

it('queues a request behind a running group that has its key from a member that joined', async () => {
  const clock = manualClock();
  const del = (...keys: string[]) =>
    newTransaction({ work: commandRequest(command('del', ...keys)) }, clock);
  let onStarted: (permit: QueuePermit) => void;
  const started = new Promise<QueuePermit>((resolve) => {
    onStarted = resolve;
  });
  const queue = new TransactionQueue(environment(clock), (_, permit) => {
    onStarted(permit);
    return new Promise(() => undefined);
  });
  const running = (await queue.wait(del('a'))) as QueuePermit;
  for (const other of ['b', 'c']) void queue.wait(del('a', other));
  running.end();
  const groupTurn = await started;
  const order: string[] = [];
  const later = queue.wait(del('c')).then(() => order.push('later'));
  await new Promise(setImmediate);
  order.push('group');
  groupTurn.end();
  await later;
  expect(order).toEqual(['group', 'later']);
});

it('treats a group as contended if a member is, so that it does not queue again forever', async () => {
  const contended = { ...REQUEUED, isContended: true };
  const { groups } = await runQueued([{}, contended], { memberResults: [1, 2, 3] });
  expect(groups).toMatchObject([{ isContended: true }]);
});

describe('under load, while a shard is down', () => {
  /**
   * Sends requests together, each given by its keys. A key's first letter names its shard, and a
   * transaction that uses shard `x` never ends. One such transaction already has the key `a0`.
   *
   * @returns The requests that finish, and the number of their commits.
   */
  async function send(...requests: string[]) {
    const clock = manualClock();
    const route = ((bucket: number) => ({ group: bucket })) as Routing['route'];
    const finished: string[] = [];
    let commits = 0;
    const run = async ({ footprint }: Transaction, permit: QueuePermit): Promise<Result> => {
      if (footprint.keys.some(({ bucket, id }) => bucket === bucketOf('x') || id.endsWith('{a}0')))
        await new Promise(() => undefined);
      commits++;
      permit.end();
      return { memberResults: requests.map(() => 1) };
    };
    const queue = new TransactionQueue({ ...environment(clock), route }, run);
    for (const request of ['a0 x0', 'x8 x9', ...requests]) {
      const keys = request.split(' ').map(([shard, name]) => `{${shard}}${name}`);
      const txn = newTransaction({ work: commandRequest(command('del', ...keys)) }, clock);
      void queue.wait(txn).then(async (waited) => {
        if (waited.kind === 'permit') await run(txn, waited);
        finished.push(request);
      });
    }
    for (const _ of requests) {
      clock.runDeferred();
      await new Promise(setImmediate);
    }
    return { finished: finished.sort(), commits };
  }

  it('combines requests for the same shards', async () => {
    const requests = ['a1 b1', 'a2 b2', 'a2 b3'];
    expect(await send(...requests)).toEqual({ finished: requests, commits: 1 });
  });

  it.each([
    ['a group that waits for a key', ['a0 x1', 'a0 b1', 'a7 b7']],
    ['a group that has started with that shard', ['a1 x1', 'a1 b1', 'a7 b7']],
    ['a later request for that shard', ['a7 b7', 'a1 b1', 'a1 x1']],
    ['a later request that waits for a key', ['a7 b7', 'a0 b1']],
    ['a later request that waits for its second key', ['a7 b7', 'a1 b1', 'b1 a0']],
  ])('keeps an unrelated request apart from %s', async (_, requests) => {
    expect((await send(...requests)).finished).toContain('a7 b7');
  });
});

describe('lock modes', () => {
  const pipeline = (...commands: [string, ...string[]][]) =>
    groupRequest(commands.map((each) => commandRequest(command(...each))));
  const reader = (own: string) => pipeline(['get', 'flags'], ['incr', own]);

  /** `start` queues a request. Each has its own user by default, so that they form no groups. */
  function openQueue() {
    const clock = manualClock();
    const groups: Transaction[] = [];
    const queue = new TransactionQueue(environment(clock), async (group) => {
      groups.push(group);
      return { memberResults: [1, 2, 3, 4] };
    });
    const permits = new Map<string, QueuePermit>();
    const settle = async (): Promise<void> => {
      await new Promise(setImmediate);
      clock.runDeferred();
      await new Promise(setImmediate);
    };
    const start = (name: string, work: ReturnType<typeof pipeline>, user = name) => {
      void queue
        .wait(newTransaction({ work, user }, clock))
        .then((waited) => waited.kind === 'permit' && permits.set(name, waited));
      return settle();
    };
    const end = (name: string) => {
      permits.get(name)!.end();
      permits.delete(name);
      return settle();
    };
    return { start, end, groups, running: () => [...permits.keys()] };
  }

  it.each([
    ['a write', pipeline(['incr', 'flags'])],
    ['a read and a write', pipeline(['get', 'flags'], ['incr', 'flags'], ['get', 'flags'])],
    ['a read and a script', pipeline(['get', 'flags'], ['eval', 'return 1', '0'])],
  ])('runs readers together, and %s in arrival order', async (_, writer) => {
    const { start, end, running } = openQueue();
    await start('first', reader('a'));
    await start('second', reader('b'));
    await start('writer', writer);
    await start('third', reader('c'));
    await start('fourth', reader('d'));
    expect(running()).toEqual(['first', 'second']);
    await end('second');
    expect(running()).toEqual(['first']);
    await end('first');
    expect(running()).toEqual(['writer']);
    await end('writer');
    expect(running()).toEqual(['third', 'fourth']);
  });

  it('does not combine a script with unrelated requests that share their locks', async () => {
    const { start, running, groups } = openQueue();
    await start('first', reader('a'));
    await start('second', reader('b'));
    await Promise.all([
      start('third', reader('c'), 'app'),
      start('script', pipeline(['eval', 'return 1', '1', 'x']), 'app'),
      start('fourth', reader('d'), 'app'),
    ]);
    expect(groups).toMatchObject([{ sharesLocks: true }]);
    expect(running()).toContain('script');
  });

  it('does not make a reader wait with a group that only reads the same key', async () => {
    const { start, running } = openQueue();
    await start('first', reader('a'), 'app');
    await start('waiting', reader('a'), 'app');
    await start('other', reader('b'), 'app');
    expect(running()).toEqual(['first', 'other']);
  });

  it.each([
    [true, reader('b')],
    [false, pipeline(['get', 'flags'], ['eval', 'return 1', '0'])],
  ])(
    'combines the readers behind a writer, and shares their locks: %s',
    async (sharesLocks, last) => {
      const { start, end, groups } = openQueue();
      await start('writer', pipeline(['incr', 'flags']));
      await start('first', reader('a'), 'app');
      await start('last', last, 'app');
      await end('writer');
      expect(groups).toMatchObject([{ sharesLocks }]);
    },
  );
});

describe('a group on a shard that keeps changing its leader', () => {
  const patient = () => ({ hasLeft: false, isPatient: true });

  /** Forms a group of two members, which have been retrying for `ageMs`. */
  async function formGroup(lastRequester: Requester, ageMs = 0) {
    const clock = manualClock();
    const startedAt = clock.monotonic();
    const grace = new RebalanceGrace(clock, { requestTimeoutMs: TIMEOUT_MS }, () => groupId(1));
    const deps = { ...environment(clock), grace };
    /** Returns the transaction's total timeout after another `ms`. */
    const timeoutAfter = (txn: Transaction, ms: number): number => {
      clock.advance(ms);
      grace.onReassigned(groupId(1));
      txn.extendDeadline();
      return txn.deadline - startedAt;
    };
    const members = [patient(), lastRequester].map((requester) =>
      newTransaction({ requester }, clock, deps),
    );
    clock.advance(ageMs);
    for (const txn of members) timeoutAfter(txn, 0);
    const runGroup = vi.fn(async (_: Transaction) => TWO_REPLIES);
    const queue = new TransactionQueue(deps, runGroup);
    const running = (await queue.wait(newTransaction({}, clock))) as QueuePermit;
    const outcomes = members.map((txn) => queue.wait(txn));
    running.end();
    await Promise.all(outcomes);
    return { group: runGroup.mock.calls[0]![0], members, timeoutAfter };
  }

  it('gets no extra time if a member has set a deadline', async () => {
    const { group, timeoutAfter } = await formGroup({ hasLeft: false });
    expect(timeoutAfter(group, 500)).toBe(TIMEOUT_MS);
  });

  it('gets extra time until a member leaves', async () => {
    const requester = patient();
    const { group, timeoutAfter } = await formGroup(requester);
    expect(timeoutAfter(group, 500)).toBe(TIMEOUT_MS + 500);
    requester.hasLeft = true;
    expect(timeoutAfter(group, 500)).toBe(TIMEOUT_MS + 500);
  });

  it('counts the extra time that its first member has had', async () => {
    const { group, timeoutAfter } = await formGroup(patient(), 2 * TIMEOUT_MS);
    expect(timeoutAfter(group, 9 * TIMEOUT_MS)).toBe(4 * TIMEOUT_MS);
  });

  it.each([
    ['TIMEOUT', 'retry'],
    ['OUTCOME_UNKNOWN', 'done'],
  ] as const)('lets a member retry only if it has written nothing: %s', async (code, kind) => {
    const { group, members, timeoutAfter } = await formGroup(patient());
    timeoutAfter(group, TIMEOUT_MS);
    expect(members[0]!.next({ kind: 'failed', error: new RkvError(code, 'late') }).kind).toBe(kind);
  });
});
