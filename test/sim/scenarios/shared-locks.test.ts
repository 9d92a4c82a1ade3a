/** Cross-shard transactions that read a popular key, and write other keys. */

import { expect, it, onTestFinished, vi } from 'vitest';
import type { Command } from '../../../src/api/request.js';
import { findSpec } from '../../../src/kv/commands/table.js';
import { groupId } from '../../../src/shard/ids.js';
import { bucketOf } from '../../kv/driver.js';
import { requestJob, requestMerge } from '../jobs.js';
import type { Step } from '../node/step-interceptors.js';
import { buildExec } from '../workload/operation.js';
import { type Attempt, command } from './client.js';
import { SCENARIO_TIMEOUT_MS, Scenario, type ScenarioOptions } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

/** In shard 2. The keys with the tag `{a}` are in `WRITTEN_SHARD`. */
const FLAGS = 'flags{c}';
const LIMITS = 'limits{c}';
const WRITTEN_SHARD = 4;

const reader = (own: number, key = FLAGS): Command =>
  buildExec([command('get', key), command('incr', `{a}${own}`)]);

async function open(options: ScenarioOptions['options'] = {}): Promise<Scenario> {
  const scenario = await Scenario.open({ options: { shards: 4, balanceMs: 0, ...options } });
  await scenario.set(FLAGS, 'old');
  return scenario;
}

/** Holds back some steps in the written shard, until the returned function is called. */
function holdBack({ cluster }: Scenario, matches: (step: Step) => boolean): () => void {
  const held: Step[] = [];
  const intercept = (step: Step): boolean =>
    step.replica.group === WRITTEN_SHARD && matches(step) && held.push(step) > 0;
  cluster.steps.active.add(intercept);
  return () => {
    cluster.steps.active.delete(intercept);
    for (const { node, pending, write } of held)
      node.running?.process.receive('request', () => write(pending));
  };
}

const isDecisive = ({ name }: Step): boolean => name === 'prepare' || name === 'inquire';

/** The number of intents that share `FLAGS` in a node's replicas. */
const sharers = (scenario: Scenario, node = 1): number =>
  [...scenario.node(node).running!.raftStore!.replicas.values()]
    .flatMap(({ stateMachine }) => stateMachine?.locks.all() ?? [])
    .filter(({ sharedKeys }) => sharedKeys.includes(`\0${FLAGS}`)).length;

it('has several shared intents at once', async () => {
  const scenario = await open();
  const release = holdBack(scenario, isDecisive);
  const attempts = [1, 1, 2, 3].map((node, i) => scenario.send(reader(i), scenario.node(node)));
  await scenario.advance(300);
  expect(sharers(scenario)).toBe(4);
  for (const node of scenario.cluster.nodes) expect(await scenario.get(FLAGS, node)).toBe('old');
  expect(attempts.filter(({ reply }) => reply !== undefined)).toEqual([]);
  release();
  for (const attempt of attempts) expect(await scenario.awaitReply(attempt)).toBe('old,1');
});

it.each<[string, boolean, Command]>([
  [
    'a single-shard transaction that reads the key',
    false,
    buildExec([command('get', FLAGS), command('incr', 'c')]),
  ],
  ['a COPY of the key', false, command('copy', FLAGS, 'd')],
  ['a SET of the key', true, command('set', FLAGS, 'new')],
  [
    'a transaction with a script',
    true,
    buildExec([command('get', FLAGS), command('eval', 'return 1', '1', 'd')]),
  ],
  ['a scan', true, command('randomkey')],
])('makes %s wait for a shared intent: %s', async (_, waits, request) => {
  const scenario = await open();
  const release = holdBack(scenario, isDecisive);
  scenario.send(reader(1), scenario.node(1));
  await scenario.advance(200);
  const attempt = scenario.send(request, scenario.node(2));
  await scenario.advance(300);
  expect(attempt.reply === undefined).toBe(waits);
  release();
  await scenario.awaitReply(attempt);
});

it('does not drain for a backup while it has a shared intent', async () => {
  const scenario = await open();
  const release = holdBack(scenario, isDecisive);
  scenario.send(reader(1));
  await scenario.advance(200);
  const pause = scenario
    .leader(2)!
    .running!.raftStore!.replicas.get(groupId(2))!
    .requests.pauseWrites()!;
  expect(pause.isDrained()).toBe(false);
  release();
  await scenario.until('the shard has drained', pause.isDrained);
});

it('stages exclusive locks after a shared key has expired before the prepare', async () => {
  const scenario = await open();
  await scenario.set('{a}brief', 'old', ['PX', '300']);
  await scenario.set(FLAGS, 'old', ['PX', '2000']);
  const release = holdBack(scenario, isDecisive);
  const attempt = scenario.send(
    buildExec([command('exists', FLAGS, '{a}brief'), command('incr', 'b')]),
  );
  await scenario.advance(400);
  release();
  expect(await scenario.awaitReply(attempt)).toBe('1,1');
});

it('allows no write skew', async () => {
  const scenario = await open();
  for (let round = 0; round < 5; round++) {
    const [x, y] = [`{b}${round}`, `{a}${round}`];
    const claim = (own: string, other: string, node: number) =>
      scenario.send(
        buildExec([command('exists', other), command('incr', own)]),
        scenario.node(node),
      );
    const [first, second] = [claim(x, y, 1), claim(y, x, 2)];
    const replies = [await scenario.awaitReply(first), await scenario.awaitReply(second)];
    expect(replies.sort()).toEqual(['0,1', '1,1']);
  }
});

it('locks a key exclusively from the start if any command writes it', async () => {
  const scenario = await open();
  const attempts = new Set<string | null>();
  holdBack(scenario, ({ name, id }) => {
    if (name === 'lock') attempts.add(id);
    return false;
  });
  const get = command('get', FLAGS);
  const request = buildExec([get, command('append', FLAGS, '!'), get, command('incr', 'a')]);
  expect(await scenario.execute(request)).toBe('old,4,old!,1');
  expect(attempts.size).toBe(1);
});

it('retries exclusively if a command writes a key that it has declared as read', async () => {
  const spec = findSpec('append')!;
  Object.assign(spec, { writtenKeys: () => new Set() });
  onTestFinished(() => void Reflect.deleteProperty(spec, 'writtenKeys'));
  const scenario = await open();
  const attempts = scenario.cluster.nodes.map((node) =>
    scenario.send(
      buildExec([command('append', FLAGS, '!'), command('incr', `{a}${node.id}`)]),
      node,
    ),
  );
  for (const attempt of attempts) await scenario.awaitReply(attempt);
  expect(await scenario.get(FLAGS)).toBe('old!!!');
});

const LONG_READ = "for i = 1, 50000 do end return {redis.call('exists', KEYS[1]), 1}";

it.each([
  ['a write', buildExec([command('exists', FLAGS), command('incr', 'd')])],
  ['a long read', command('eval_ro', LONG_READ, '2', FLAGS, 'd')],
])(
  'does not show an expiry to %s before the writes of one that saw the key alive',
  async (_, request) => {
    const scenario = await open({ shortCommandSteps: 20_000 });
    await scenario.set(FLAGS, 'old', ['PX', '500']);
    const release = holdBack(scenario, isDecisive);
    const early = scenario.send(reader(1), scenario.node(1));
    await scenario.until('the first has prepared', () => sharers(scenario) === 1);
    let locks = 0;
    // The lock of its other key moves the second request's time past the expiry.
    scenario.cluster.steps.active.add(({ name, node, replica, pending, write }) => {
      const isDelayed = name === 'lock' && replica.group === 3 && locks++ === 0;
      if (isDelayed) node.running?.process.schedule(600, 'request', () => write(pending));
      return isDelayed;
    });
    const late = scenario.send(request, scenario.node(2));
    await scenario.advance(1000);
    expect(await scenario.get('{a}1')).toBeNull();
    expect(late.reply).toBeUndefined();
    release();
    expect(await scenario.awaitReply(early)).toBe('old,1');
    expect(await scenario.awaitReply(late)).toBe('0,1');
  },
);

const HOLD_MS = 200;
const READERS = 6;

it.each<[string, Command]>([
  ['a SET', command('set', FLAGS, 'new')],
  ['a cross-shard write', command('mset', FLAGS, 'new', 'b', 'new')],
  [
    'a script with two undeclared keys',
    command('eval', `redis.call('mset', '${FLAGS}', 1, '${LIMITS}', 1)`, '1', 'c'),
  ],
])('does not let overlapping readers starve %s', async (_, request) => {
  const scenario = await open();
  const { timeline, steps, nodes, rng } = scenario.cluster;
  steps.active.add(({ name, node, replica, pending, write }) => {
    if (name !== 'prepare' || replica.group !== WRITTEN_SHARD) return false;
    node.running?.process.schedule(rng.between(HOLD_MS / 2, HOLD_MS), 'request', () =>
      write(pending),
    );
    return true;
  });
  const send = (i: number) => scenario.send(reader(i, i % 2 ? FLAGS : LIMITS), nodes[i % 3]);
  const running: Attempt[] = Array.from({ length: READERS }, (_, i) => send(i));
  const repeatUntil = (description: string, condition: () => boolean, ms?: number) =>
    scenario.until(
      description,
      () => {
        for (const [i, { reply }] of running.entries()) {
          if (reply instanceof Error) throw reply;
          if (reply !== undefined) running[i] = send(i);
        }
        return condition();
      },
      ms,
    );
  for (const node of nodes.slice(1)) {
    const startAt = timeline.now + 2 * HOLD_MS;
    await repeatUntil('the readers overlap', () => timeline.now > startAt && sharers(scenario) > 1);
    const write = scenario.send(request, node);
    await repeatUntil('the write completes', () => write.reply !== undefined, 4 * HOLD_MS);
    await scenario.awaitReply(write);
  }
});

const EVENTS: Record<string, (scenario: Scenario) => Promise<unknown>> = {
  'a change of leader': (scenario) => scenario.makeLeader(2, [groupId(2)]),
  'a split'(scenario) {
    requestJob(scenario.cluster, {
      kind: 'split',
      args: { shard: 2, at: bucketOf(FLAGS), into: 2 },
    });
    return scenario.until('the shard splits', () => scenario.leader(5) !== null);
  },
  'a merge'(scenario) {
    requestMerge(scenario.cluster, 1, 2);
    return scenario.until('the shards merge', () => scenario.leader(2) === null);
  },
  async 'a snapshot'(scenario) {
    scenario.kill(3);
    for (let i = 0; i < 4; i++) await scenario.set(`{c}${i}`, 'x'.repeat(20_000));
    await scenario.advance(1500);
    await scenario.start(3);
    const { coverage } = scenario.cluster;
    await scenario.until('it is installed', () => coverage.get('raft snapshot: restored') > 0);
    await scenario.makeLeader(3, [groupId(2)]);
  },
  async 'a power cut'(scenario) {
    await scenario.advance(1500);
    for (const id of [1, 2, 3]) scenario.cutPower(id);
    await scenario.start(1, 2, 3);
  },
};

it.each(Object.entries(EVENTS))(
  'keeps shared intents until they are decided, across %s',
  async (_, event) => {
    const scenario = await open({ logBytesPerGroup: 1024 });
    await scenario.makeLeader(1);
    const release = holdBack(scenario, isDecisive);
    for (const id of [1, 2]) {
      // The third key is in another bucket of the shard, so that the intent must be divided.
      const commands = [
        command('get', FLAGS),
        command('incr', `{a}${id}`),
        command('incr', `{g}${id}`),
      ];
      scenario.send(buildExec(commands), scenario.node(id));
    }
    await scenario.until('both have prepared', () => sharers(scenario) === 2);
    await event(scenario);
    await scenario.until('all nodes have both', () =>
      [1, 2, 3].every((id) => sharers(scenario, id) === 2),
    );
    const third = buildExec([command('get', FLAGS), command('incr', 'd')]);
    expect(await scenario.execute(third, scenario.node(3))).toBe('old,1');
    const write = scenario.send(command('set', FLAGS, 'new'));
    await scenario.advance(300);
    expect(write.reply).toBeUndefined();
    release();
    expect(await scenario.awaitReply(write)).toBe('OK');
    for (const id of [1, 2])
      expect(await scenario.execute(command('mget', `{a}${id}`, `{g}${id}`))).toMatch(/^(1?),\1$/);
  },
);
