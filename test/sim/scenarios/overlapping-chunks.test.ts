/** A long command whose stages and resolves overtake each other and arrive twice, while its shard changes. */
import { expect, it, onTestFinished, vi } from 'vitest';
import {
  type ItemOperation,
  OperationClient,
} from '../../../src/cluster/router/operation-client.js';
import { META_GROUP } from '../../../src/shard/ids.js';
import { requestJob } from '../jobs.js';
import { command } from './client.js';
import { SCENARIO_TIMEOUT_MS, Scenario } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

const OPTIONS = { shards: 1, balanceMs: 0, shortCommandSteps: 3000, pageBytes: 256, chunkEdits: 8 };
const LISTS = 3;
const ELEMENTS = 25;
/** Each list takes several chunks, and shows if one is skipped, repeated or applied out of order. */
const FILL = `for k = 1, ${LISTS} do for i = 1, ${ELEMENTS} do
  redis.call('rpush', 'list' .. k, i .. ('.'):rep(100)) end end return 'filled'`;
const COUNT_INTACT = `local intact = 0
  for k = 1, ${LISTS} do for i, element in ipairs(redis.call('lrange', 'list' .. k, 0, -1)) do
    intact = intact + (element == i .. ('.'):rep(100) and 1 or 1000) end end
  return intact`;

const shardsOn = (scenario: Scenario, node: number) =>
  [...(scenario.node(node).running?.raftStore?.replicas.values() ?? [])].filter(
    ({ group }) => group !== META_GROUP,
  );

/** Node 1 leads, and node 2 coordinates. */
const FAULTS = {
  nothing: async () => undefined,
  'a leader change': (scenario: Scenario) => scenario.makeLeader(3),
  async 'a split'(scenario: Scenario) {
    requestJob(scenario.cluster, { kind: 'split', args: { shard: null, at: null, into: 2 } });
    await scenario.until('the shard has split', () => shardsOn(scenario, 1).length === 2);
  },
  async "a leader's power cut"(scenario: Scenario) {
    scenario.cutPower(1);
    await scenario.start(1);
  },
  async "a follower's power cut"(scenario: Scenario) {
    scenario.cutPower(3);
    await scenario.start(3);
  },
};

/**
 * Sends every operation of a kind twice, and holds the second one back until `release`. After each later
 * answer, a copy of the first operation arrives late. The answers to all copies are lost.
 */
function disorder(kind: 'stage' | 'resolve') {
  const { send } = OperationClient.prototype;
  const state = { answerCount: 0, release: null as (() => void) | null };
  let first: ItemOperation | null = null;
  const spy = vi.spyOn(OperationClient.prototype, 'send');
  onTestFinished(() => spy.mockRestore());
  spy.mockImplementation(async function (this: OperationClient, operation, options) {
    if (operation.kind !== kind || operation.items.length === 0)
      return send.call(this, operation, options);
    const sendCopy = (copy: ItemOperation): void =>
      void send.call(this, copy, { deadline: options.deadline }).catch(() => undefined);
    if (first !== null && state.release === null)
      await new Promise<void>((resolve) => {
        state.release = resolve;
      });
    first ??= operation;
    sendCopy(operation);
    await send.call(this, operation, options);
    state.answerCount++;
    sendCopy(first);
  });
  return state;
}

const CASES = (['stage', 'resolve'] as const).flatMap((kind) =>
  (Object.keys(FAULTS) as (keyof typeof FAULTS)[]).map((fault) => [kind, fault] as const),
);

it.for(CASES)(
  'applies a command once if its %ss are out of order, with %s between',
  async ([kind, fault]) => {
    const scenario = await Scenario.open({ options: OPTIONS, spreadLeaders: false });
    await scenario.makeLeader(1);
    const held = disorder(kind);
    const attempt = scenario.send(command('eval', FILL, '0'), scenario.node(2));
    await scenario.until(
      'one operation is answered, and one held',
      () => held.answerCount > 0 && held.release !== null,
    );
    expect(shardsOn(scenario, 1)[0]?.stateMachine?.locks.chunks.size).toBe(1);

    await FAULTS[fault](scenario);
    scenario.node(2).running?.process.schedule(0, 'release', () => held.release?.());
    expect(await scenario.awaitReply(attempt)).toBe('filled');
    expect(await scenario.execute(command('eval_ro', COUNT_INTACT, '0'))).toBe(
      String(LISTS * ELEMENTS),
    );
    await scenario.converge();
    await scenario.until('the stores are clean', () =>
      scenario.cluster.nodes.every(
        (node) =>
          shardsOn(scenario, node.id).every(({ stateMachine }) => stateMachine?.locks.isEmpty) &&
          node.auditStore().problem === null,
      ),
    );
  },
);
