/** The commands of a pipeline that run together with a long command, because they use only its keys. */

import { describe, expect, it, vi } from 'vitest';
import { call, send } from './redis-client.js';
import { SCENARIO_TIMEOUT_MS, Scenario, type ScenarioOptions } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

/** Node 1 leads every shard. */
async function open(options: ScenarioOptions['options']): Promise<Scenario> {
  const scenario = await Scenario.open({
    spreadLeaders: false,
    options: { balanceMs: 0, ...options },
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
      [3, []],
      [1, ['SET other 1', 'GET other']],
      [3, ['DEL {c}tmp']],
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
