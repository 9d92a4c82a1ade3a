/** The commands of a pipeline that run together with a long command, because they use only its keys. */

import { describe, expect, it, vi } from 'vitest';
import { type ErrorReply, errorReply, isGroupResult } from '../../../src/api/reply.js';
import { CANCELED } from '../../../src/cluster/txn/long/long-commands.js';
import { isRequest } from '../../../src/kv/operation.js';
import type { PendingWrite } from '../../../src/raftstore/replica/types.js';
import type { Plain } from '../../redis/support/resp-client.js';
import { command } from './client.js';
import { call, connect, send } from './redis-client.js';
import { SCENARIO_TIMEOUT_MS, Scenario, type ScenarioOptions } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

/** Node 1 leads every shard. */
async function open(
  options: ScenarioOptions['options'],
  config: ScenarioOptions = {},
): Promise<Scenario> {
  const scenario = await Scenario.open({
    spreadLeaders: false,
    options: { balanceMs: 0, ...options },
    ...config,
  });
  await scenario.makeLeader(1);
  return scenario;
}

const members = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, i) => `${prefix}${i}`);
const zadd = (key: string, names: readonly string[]): string =>
  `ZADD ${key} ${names.map((name, i) => `${i} ${name}`).join(' ')}`;

describe.each([1, 4])('with %i shards', (shards) => {
  it('two connections that use the same temporary key each get their own reply', async () => {
    const scenario = await open({ shards });
    const clients = ['x', 'y'];
    for (const id of clients)
      await call(scenario, 1, [zadd(`{a}${id}`, members(id, 5000)), `COPY {a}${id} {b}${id}`]);
    for (const [node, before] of [
      [1, []],
      [3, ['SET other 1', 'GET other']],
    ] as const) {
      const replies = clients.map((id) =>
        send(scenario, node, [
          ...before,
          `ZINTERSTORE {c}tmp 2 {a}${id} {b}${id}`,
          'ZRANGE {c}tmp 0 19',
          'DEL {c}tmp',
        ]),
      );
      const count = before.length + 3;
      await scenario.until('all replies', () => replies.every(({ length }) => length === count));
      expect(replies.map((own) => own.slice(-3))).toEqual(
        clients.map((id) => [5000, members(id, 20), 1]),
      );
    }
  });
});

/** Long enough that 300 of them make a reply that is too large to be stored. */
const NAMES = members('m'.repeat(250), 300);
const STORE = 'ZINTERSTORE tmp 2 a b';
const OVER_LIMIT = errorReply('TOO_LARGE', 'ERR limit');
const FIRST = NAMES[0] as string;

/** `a` and `b` have `NAMES`. `STORE` is long, but reading its whole result is not. */
async function openWithSets(
  config: ScenarioOptions = {},
  options: ScenarioOptions['options'] = {},
): Promise<Scenario> {
  const scenario = await open({ shards: 2, shortCommandSteps: 50_000, ...options }, config);
  for (const key of ['a', 'b']) await call(scenario, 1, [zadd(key, NAMES)]);
  return scenario;
}

const longCommandsOf = (scenario: Scenario, node: number) =>
  scenario.node(node).running!.longCommands!;

/** Stops node 3's next long command once it has locked a key. */
async function stopLongCommand(scenario: Scenario, reply: ErrorReply): Promise<void> {
  const first = () => longCommandsOf(scenario, 3).active.values().next().value;
  await scenario.until('it has its locks', () => Boolean(first()?.lockedKeys));
  const running = first();
  scenario.node(3).running?.process.schedule(0, 'stop', () => running?.stop(reply));
  await scenario.until('it has stopped', () => running?.stoppedBy === reply);
}

/** Lets the first matching write commit, but tells its sender that the outcome is unknown. */
function loseFirstAnswer(
  { cluster }: Scenario,
  matches: (pending: PendingWrite) => boolean,
  onRetry?: (pending: PendingWrite) => void,
): void {
  let isLost = false;
  cluster.steps.tamper = (_node, pending, write) => {
    if (!matches(pending)) write(pending);
    else if (isLost) (onRetry ?? write)(pending);
    else write({ ...pending, done: () => pending.done({ kind: 'outcome-unknown' }) });
    isLost ||= matches(pending);
  };
}

it('does not replicate a temporary key, but deletes an earlier one', async () => {
  let loggedBytes = 0;
  const scenario = await openWithSets({
    watcher: {
      onApplied(node, _group, { entry }) {
        if (node === 2) loggedBytes += entry.bytes.length;
      },
    },
  });
  await scenario.set('tmp', 'earlier');
  await scenario.converge();
  loggedBytes = 0;
  expect(await call(scenario, 3, [STORE, 'ZCARD tmp', 'DEL tmp'])).toEqual([300, 300, 1]);
  await scenario.converge();
  expect(loggedBytes).toBeLessThan(5000);
  expect(await scenario.execute(command('exists', 'tmp'))).toBe('0');
});

it.for(['SET other 1', 'DEL tmp', 'ZINTERCARD 2 a b', 'ZUNIONSTORE other 2 a b'])(
  'keeps the commands together behind %s',
  async (before) => {
    const scenario = await openWithSets();
    const lines = [before, STORE, 'ZCARD tmp', 'DEL tmp', STORE, 'ZCARD tmp', 'DEL tmp'];
    const replies = send(scenario, 3, lines);
    const seen = new Set<string | null>();
    while (replies.length < lines.length)
      seen.add(await scenario.execute(command('exists', 'tmp')));
    expect(replies.slice(1)).toEqual([300, 300, 1, 300, 300, 1]);
    expect([...seen]).toEqual(['0']);
  },
);

it('fails a WATCH of a temporary key that is missing before and after', async () => {
  const scenario = await openWithSets();
  const watcher = connect(scenario, 1);
  watcher.send(['WATCH tmp']);
  await scenario.until('the key is watched', () => watcher.replies.length === 1);
  await call(scenario, 1, [STORE, 'DEL tmp']);
  watcher.send(['MULTI', 'SET x 1', 'EXEC']);
  await scenario.until('EXEC has a reply', () => watcher.replies.length === 4);
  expect(watcher.replies.at(-1)).toBeNull();
});

it('applies the write behind a long read', async () => {
  const scenario = await openWithSets();
  expect(await call(scenario, 3, ['ZINTERCARD 2 a b', 'DEL a'])).toEqual([300, 1]);
  expect(longCommandsOf(scenario, 3).ended.completed).toBe(1);
  expect(await scenario.execute(command('exists', 'a'))).toBe('0');
});

it('runs a long companion afterward, in order', async () => {
  const scenario = await openWithSets();
  const lines = [
    STORE,
    `ZREM a ${FIRST}`,
    'ZUNIONSTORE tmp 2 a a',
    'ZCARD tmp',
    'GET x',
    'DEL tmp',
  ];
  expect(await call(scenario, 3, lines)).toEqual([300, 1, 299, 299, null, 1]);
});

it('returns a reply that is too large to store, and writes once, after a lost prepare', async () => {
  const scenario = await openWithSets();
  loseFirstAnswer(scenario, ({ work }) => work.kind === 'prepare');
  const lines = [STORE, 'ZRANGE tmp 0 -1', `ZINCRBY a 1 ${FIRST}`, 'DEL tmp'];
  expect(await call(scenario, 3, lines)).toEqual([300, NAMES, '1', 1]);
  expect(longCommandsOf(scenario, 3).ended.completed).toBe(1);
});

it('takes no command that breaks a rule, and none behind it', async () => {
  const scenario = await openWithSets();
  const counts: number[] = [];
  scenario.cluster.steps.active.add(({ replica, pending: { work } }) => {
    if (work.kind !== 'prepare' || !replica.stateMachine?.locks.chunks.has(work.id)) return false;
    for (const { result } of work.items.flatMap(({ replies }) => replies))
      counts.push(isGroupResult(result) ? result.memberResults.length - 1 : 0);
    return false;
  });
  const cases: [companions: number, ...lines: string[]][] = [
    [2, STORE, 'ZCARD tmp'],
    [1, STORE, 'ZCARD tmp', 'GET other'],
    [0, STORE, 'SELECT 1'],
    [0, STORE, 'SORT tmp BY nosort LIMIT 0 1'],
    [0, STORE, 'RKV.DEL tmp'],
    [0, STORE, 'ZUNIONSTORE tmp 8 a b a b a b a b'],
    [0, "EVAL return(redis.call('zinterstore','tmp',2,'a','b')) 3 tmp a b"],
    [0, 'HELLO 3', 'CLIENT TRACKING ON NOLOOP', STORE],
  ];
  for (const [companions, ...lines] of cases) {
    counts.length = 0;
    await call(scenario, 3, [...lines, 'DEL tmp']);
    expect(counts[0], lines.join(', ')).toBe(companions);
  }
});

it('gives each command its own error and keyspace notifications', async () => {
  const scenario = await openWithSets({}, { notifyKeyspaceEvents: 'KA' });
  const heard = await call(scenario, 2, ['SUBSCRIBE __keyspace@0__:tmp']);
  // JSON.MSET sets `tmp` before it finds that `a` is not a document.
  const lines = [STORE, 'DEL tmp', 'JSON.MSET tmp $ 1 a $ 1', 'EXISTS tmp'];
  expect(await call(scenario, 3, lines)).toEqual([300, 1, expect.stringMatching(/^-/), 0]);
  await scenario.advance(300);
  expect(heard.slice(1).map((message) => (message as Plain[])[2])).toEqual(['zinterstore', 'del']);
});

it('writes once if a companion is left out for the size of its reply', async () => {
  const scenario = await open({ shards: 1, shortCommandSteps: 600_000 });
  await call(scenario, 1, ['SETRANGE s 5999999 x']);
  // Naming many keys makes the MSETNX long. It writes nothing, since `s` exists.
  const long = `MSETNX ${members('k', 5500).join(' v ')} v s v`;
  const replies = await call(scenario, 1, [long, 'GET s', 'GET s', 'GETDEL s']);
  const lengths = replies.map((reply) => (typeof reply === 'string' ? reply.length : reply));
  expect(lengths).toEqual([0, 6e6, 6e6, 6e6]);
  expect(longCommandsOf(scenario, 1).ended.completed).toBe(1);
});

it.each(['EXPIRE tmp 1', 'SET tmp v EX 1'])(
  'starts the TTL of %s once the long command has committed',
  async (line) => {
    const scenario = await openWithSets();
    let isDelayed = false;
    scenario.cluster.steps.active.add(({ name, node, pending, write }) => {
      if (name !== 'prepare' || isDelayed) return false;
      isDelayed = true;
      node.running?.process.schedule(1500, 'slow prepare', () => write(pending));
      return true;
    });
    await call(scenario, 3, [STORE, line]);
    expect(isDelayed).toBe(true);
    expect(await call(scenario, 3, ['EXISTS tmp'])).toEqual([1]);
  },
);

it('keeps a read of the whole result with the long command', async () => {
  const scenario = await openWithSets({}, { shortCommandSteps: 10_000 });
  const before = longCommandsOf(scenario, 3).ended.completed;
  expect(await call(scenario, 3, [STORE, 'ZRANGE tmp 0 -1', 'DEL tmp'])).toEqual([300, NAMES, 1]);
  expect(longCommandsOf(scenario, 3).ended.completed).toBe(before + 1);
});

describe('after a try that has committed without an answer', () => {
  /** The leader commits all three commands. The retry becomes long, and runs only the first two. */
  async function sendAndRetry() {
    const scenario = await open({ shards: 1 });
    loseFirstAnswer(
      scenario,
      ({ work }) => isRequest(work),
      ({ done }) => scenario.node(1).running?.process.defer(() => done({ kind: 'over-budget' })),
    );
    return { scenario, replies: send(scenario, 3, ['INCR n', 'INCRBY n 1', 'INCR other']) };
  }

  it('returns the result of that try, which ran more commands', async () => {
    const { scenario, replies } = await sendAndRetry();
    await scenario.until('all replies', () => replies.length === 3);
    expect(replies).toEqual([1, 2, 1]);
    expect(longCommandsOf(scenario, 3).ended.completed).toBe(1);
  });

  it('repeats no write if the retry exceeds a limit', async () => {
    const { scenario, replies } = await sendAndRetry();
    await stopLongCommand(scenario, OVER_LIMIT);
    scenario.cluster.steps.tamper = null;
    await scenario.until('all replies', () => replies.length === 3);
    expect(replies).toEqual([1, 2, 1]);
  });
});

describe('a long command that is stopped', () => {
  async function callAndStop(reply: ErrorReply) {
    const scenario = await openWithSets();
    const replies = send(scenario, 3, [STORE, 'ZCARD tmp', 'DEL tmp']);
    await stopLongCommand(scenario, reply);
    await scenario.until('all replies', () => replies.length === 3);
    return replies;
  }

  it('by a limit runs again without its companions', async () => {
    expect(await callAndStop(OVER_LIMIT)).toEqual([300, 300, 1]);
  });

  it('by an operator does not run again', async () => {
    expect(await callAndStop(CANCELED)).toEqual([`-${CANCELED.text}`, 0, 0]);
  });
});
