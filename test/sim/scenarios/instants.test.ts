/** One instant explains everything that a transaction sees, although keys expire while it runs. */

import { describe, expect, it, vi } from 'vitest';
import type { Command } from '../../../src/api/request.js';
import { buildExec } from '../workload/operation.js';
import { command } from './client.js';
import { SCENARIO_TIMEOUT_MS, Scenario } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

/** The time that a worker computes before each of its calls to the main thread. */
const CALL_MS = 100;
/** Ends during a script's first `pause()`. */
const TTL_MS = 700;

/** `pause` takes a second in the first run of an attempt, by counting subscribers, which locks nothing. */
const PRELUDE = `
local call = redis.call
local function now() local t = call('time') return t[1] * 1000 + t[2] / 1000 end
local function pause() local n = 0 for i = 1, 10 do n = n + call('publish', i, '') end return n end
`;
const script = (source: string, ...keys: string[]): Command =>
  command('eval', PRELUDE + source, `${keys.length}`, ...keys);
const longScript = (source: string, ...keys: string[]): Command =>
  script(`for i = 1, 60000 do end ${source}`, ...keys);

describe.for([1, 4])('with %i shards', (shards) => {
  /** `p:{a}`, `p:{b}` and the field `f` of `h` expire together, at the time stored in `deadline`. */
  async function open(options = {}): Promise<Scenario> {
    const scenario = await Scenario.open({
      options: { shards, balanceMs: 0, shortCommandSteps: 50_000, ...options },
    });
    for (const node of scenario.cluster.nodes) node.workerDelayMs = () => CALL_MS;
    await scenario.execute(
      script(`local at = now() + ${TTL_MS}
        call('set', 'p:{a}', 1, 'pxat', at) call('set', 'p:{b}', 1, 'pxat', at)
        call('hset', 'h', 'f', 1, 'kept', 1) call('hpexpireat', 'h', at, 'fields', 1, 'f')
        call('set', 'deadline', at)`),
    );
    return scenario;
  }

  const KEYS = "#call('keys', 'p:*') / 2";
  const SCAN = "#call('scan', 0, 'match', 'p:*')[2] / 2";
  const DECLARED = "call('exists', 'p:{a}')";
  const UNDECLARED = "call('exists', 'p:{b}')";

  it.for([
    ['KEYS and a listed key', KEYS, UNDECLARED, '1,1'],
    ['KEYS and SCAN', KEYS, SCAN, '1,1'],
    ['DBSIZE and KEYS', "call('dbsize') / 2 - 1", KEYS, '1,1'],
    ['a key and KEYS', DECLARED, KEYS, '0,0'],
    ['a key and DBSIZE', DECLARED, "call('dbsize') / 2 - 1", '0,0'],
    ['a key and a field', DECLARED, "call('hexists', 'h', 'f')", '0,0'],
    ['two PERSISTs', "call('persist', 'p:{a}')", "call('persist', 'p:{b}')", '0,0'],
    ['TIME and a key', "tonumber(call('get', 'deadline')) > now() and 1 or 0", UNDECLARED, '0,0'],
  ])('a long script sees one instant in %s', async ([, first, second, expected]) => {
    const scenario = await open();
    const source = `local first = ${first} pause() return {tostring(first), tostring(${second})}`;
    expect(await scenario.execute(longScript(source, 'p:{a}'))).toBe(expected);
  });

  it('a long script does not see a write from after its time', async () => {
    const scenario = await open();
    const attempt = scenario.send(longScript("now() pause() return call('pttl', 'late')"));
    await scenario.advance(TTL_MS);
    await scenario.set('late', '1', ['px', '5000']);
    const ttlMs = Number(await scenario.awaitReply(attempt));
    expect(ttlMs).toBeGreaterThan(0);
    expect(ttlMs).toBeLessThanOrEqual(5000);
  });

  it('a long script does not loop forever on a state that never existed', async () => {
    const scenario = await open();
    const source = `local first = ${DECLARED} pause()
      local second = ${UNDECLARED} while first ~= second do end return second`;
    expect(await scenario.execute(longScript(source, 'p:{a}'))).toBe('0');
  });

  it.for([
    ['revive a listed key', "call('persist', 'p:{b}')"],
    ['write on behalf of a listed key', "call('set', 'out', 1)"],
  ])('a long script does not %s that a reader has seen expire', async ([, action]) => {
    // The limit is enough for either attempt, but not for both.
    const scenario = await open({ scriptTimeoutMs: 2500 });
    const attempt = scenario.send(
      longScript(`local n = ${KEYS} pause() if n > 0 then ${action} end`),
    );
    await scenario.advance(TTL_MS + CALL_MS);
    const look = async () => [await scenario.get('p:{b}'), await scenario.get('out')];
    expect([await look(), attempt.reply]).toEqual([[null, null], undefined]);
    await scenario.awaitReply(attempt);
    expect(await look()).toEqual([null, null]);
  });

  it('a MULTI does not commit a listing after a reader has seen a listed key expire', async () => {
    const scenario = await open();
    const held: (() => void)[] = [];
    scenario.cluster.steps.active.add(({ name, node, pending, write }) => {
      if (name !== 'prepare') return false;
      held.push(() => node.running?.process.receive('request', () => write(pending)));
      return true;
    });
    const attempt = scenario.send(buildExec([command('keys', 'p:*'), command('incr', 'out')]));
    await scenario.advance(TTL_MS + CALL_MS);
    expect([await scenario.get('p:{b}'), await scenario.get('out')]).toEqual([null, null]);
    scenario.cluster.steps.active.clear();
    for (const resume of held) resume();
    expect(await scenario.awaitReply(attempt)).toBe(',1');
  });

  describe.for([
    ['short', script],
    ['long', longScript],
  ] as const)('a %s script', ([kind, build]) => {
    it.for([
      ['backdated locks', ''],
      // Once a range is locked, a lock outside it counts from when it is taken, so the time needs a lead.
      ['locks that are not backdated', "call('keys', 'other:*')"],
    ])(
      'finishes although it names its keys by the time, and does not end before that time, with %s',
      async ([, prefix]) => {
        const scenario = await open();
        const source = `${prefix} for i = 1, 4 do call('incr', i .. ':' .. now()) end return now()`;
        const time = await scenario.execute(build(source));
        const later = await scenario.execute(script('return now()'));
        expect(Number(later)).toBeGreaterThanOrEqual(Number(time));
        expect(await scenario.execute(script("return call('keys', '1:*')"))).toBe(`1:${time}`);
      },
    );

    it('finishes although listed keys expire during every run', async () => {
      const scenario = await open(kind === 'short' ? { shortCommandSteps: 2 ** 21 } : {});
      const gapMs = kind === 'short' ? 2 : CALL_MS;
      const set = (i: number) => command('psetex', `q:${100 + i}`, `${i * gapMs}`, '1');
      const length = kind === 'short' ? 300 : 100;
      await scenario.execute(buildExec(Array.from({ length }, (_, i) => set(i + 1))));
      const source = `local keys = call('keys', 'q:*')
        table.sort(keys)
        local first = keys[1]
        call('set', 'about:' .. first, 1)
        return {call('pttl', first) <= ${gapMs}, call('persist', first)}`;
      expect(await scenario.execute(build(source))).toBe('1,1');
    });
  });
});

describe('a short script that opens a missing key of a remote shard', () => {
  /** Node 1 leads every shard, and its locks take `delayMs`. */
  async function open(delayMs: number) {
    const scenario = await Scenario.open({ options: { shards: 4, balanceMs: 0 } });
    await scenario.makeLeader(1);
    await scenario.execute(command('del', '{a}', '{b}'));
    const held: (() => void)[] = [];
    scenario.cluster.steps.active.add(({ name, node, pending, write }) => {
      if (name !== 'lock') return false;
      held.push(() => node.running?.process.receive('request', () => write(pending)));
      return true;
    });
    async function run(request: Command, beforeSecondLock?: () => Promise<unknown>) {
      const attempt = scenario.send(request, scenario.node(2));
      for (let locks = 0; ; locks++) {
        await scenario.until(
          'a lock or the reply',
          () => held.length > 0 || attempt.reply !== undefined,
        );
        if (held.length === 0) return { locks, reply: await scenario.awaitReply(attempt) };
        await scenario.advance(delayMs);
        if (locks === 1) await beforeSecondLock?.();
        held.shift()!();
      }
    }
    return { scenario, run };
  }

  it('keeps its time, so that a key named by XADD takes one lock', async () => {
    const { scenario, run } = await open(5);
    const source =
      "local id = call('xadd', KEYS[1], '*', 'f', 1) call('set', '{b}' .. id, 1) return id";
    const { locks, reply } = await run(script(source, '{a}'), () => scenario.set('{b}other', '1'));
    expect([locks, await scenario.get(`{b}${reply}`)]).toEqual([2, '1']);
  });

  it.for(['del', 'exists'])(
    'does not run before a write that has called %s on it',
    async (name) => {
      const { scenario, run } = await open(20);
      if (name === 'del') await scenario.set('{b}', '1');
      let usedAt = Infinity;
      const use = script(`call('${name}', KEYS[1]) call('incr', '{b}uses') return now()`, '{b}');
      const { reply } = await run(
        script("local t = now() call('incr', '{b}') return t", '{a}'),
        async () => {
          usedAt = Number(await scenario.execute(use));
        },
      );
      expect(Number(reply)).toBeGreaterThanOrEqual(usedAt);
    },
  );
});
