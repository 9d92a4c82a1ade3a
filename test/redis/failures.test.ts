/** What a connection may run after the cluster has failed one of its commands. */

import { setImmediate as nextIteration } from 'node:timers/promises';
import * as fc from 'fast-check';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { errorReply } from '../../src/api/reply.js';
import type { RoutedResponse } from '../../src/cluster/router/types.js';
import { RkvError } from '../../src/common/errors.js';
import { commandsOf } from '../../src/kv/request.js';
import { SHED } from '../../src/server/admission.js';
import { type FakeRouter, startFakeServer } from './support/fake-server.js';
import { plain, RespClient } from './support/resp-client.js';

const NO_LEADER = new RkvError('NO_LEADER', 'no leader');
const UNKNOWN = new RkvError('OUTCOME_UNKNOWN', 'the deadline passed');
const STOPPED = errorReply('NOT_READY', 'TRYAGAIN the node is stopping');
type Port = 'address' | 'clusterAddress';

async function open(port: Port, inFlight = 4096) {
  const fake = await startFakeServer('manual', { inFlight });
  const client = await RespClient.connect(fake[port]);
  onTestFinished(() => fake.server.close(0));
  onTestFinished(() => client.close());
  return { client, router: fake.router };
}

/** Which request in flight to answer, and its failure, if any. */
type Answer = readonly [index: number, failure: RoutedResponse];

/** Sends comma-separated commands. Once `answers` is used up, every request succeeds. */
async function run(
  { client, router }: { client: RespClient; router: FakeRouter },
  commands: string,
  answers: readonly Answer[] = [],
) {
  const appliedArgs = new Set<string>();
  const pipeline = client.pipeline(commands.split(',').map((line) => line.split(' ')));
  for (let step = 0; ;) {
    const replies = await Promise.race([pipeline, nextIteration()]);
    if (replies) return { replies, appliedArgs };
    const [index, failure] = answers[step] ?? [0, null];
    const held = router.held[index % router.held.length];
    if (held === undefined) continue;
    step++;
    if (failure !== null) held.respond(failure);
    else {
      for (const { args } of commandsOf(held.work)) appliedArgs.add(String(args.at(-1)));
      held.finish();
    }
  }
}

/** `#` becomes a unique value. `keys` is set if the cluster port orders the step only within their slots. */
const STEPS: readonly { commands: string; keys?: readonly string[] }[] = [
  ...['a', 'b', 'f'].flatMap((key) => [
    { commands: `APPEND ${key} #`, keys: [key] },
    { commands: `GET ${key}`, keys: [key] },
  ]),
  { commands: 'MSET a # b #', keys: ['a', 'b'] },
  { commands: 'MGET b f', keys: ['b', 'f'] },
  { commands: 'PUBLISH c #' },
  { commands: 'MULTI,SET b #,EXEC' },
  { commands: 'MULTI,PING,SET f #,EXEC' },
  { commands: 'WATCH b,MULTI,SET f #,EXEC' },
  { commands: 'SELECT 0,FLUSHDB' },
];

describe.each(['address', 'clusterAddress'] as const)('on the port at %s', (port) => {
  it.each([1, 3, 4096])('nothing runs behind a failure, with %i in flight', async (inFlight) => {
    const connection = await open(port, inFlight);
    const failure = fc.constantFrom<RoutedResponse>(
      null,
      null,
      null,
      NO_LEADER,
      UNKNOWN,
      SHED,
      STOPPED,
    );
    const property = fc.property(
      fc.array(fc.constantFrom(...STEPS), { minLength: 2 }),
      fc.array(fc.tuple(fc.nat(2), failure)),
      async (steps, answers) => {
        const text = steps.map(({ commands }, i) => commands.replaceAll('#', `${i}`)).join();
        const { replies, appliedArgs } = await run(connection, text, answers);
        const failed: (typeof STEPS)[number][] = [];
        for (const [i, step] of steps.entries()) {
          const own = replies.splice(0, step.commands.split(',').length).map(String);
          const error = own.find((reply) => reply.startsWith('-'));
          const followsFailure = failed.some(
            ({ keys }) =>
              port === 'address' ||
              !keys ||
              !step.keys ||
              step.keys.some((key) => keys.includes(key)),
          );
          if (followsFailure || error) expect(own.at(-1)).toMatch(/^-/);
          if (failed.length === 0) expect(error ?? '').not.toContain('not run');
          expect(appliedArgs.has(`${i}`)).toBe(step.commands.includes('#') && !error);
          if (error) failed.push(step);
        }
      },
    );
    await fc.assert(property, { numRuns: 60 });
  });

  it.each([
    ['PING', false],
    ['WATCH f', false],
    ['WATCH b', true],
    ['UNWATCH', true],
    ['MULTI,DISCARD', true],
    ['MULTI,EXEC', true],
    ['RESET', true],
  ])('after a failed WATCH and %s, a later EXEC runs: %s', async (between, runs) => {
    const connection = await open(port);
    await run(connection, 'WATCH b', [[0, NO_LEADER]]);
    await run(connection, between);
    const { replies, appliedArgs } = await run(connection, 'MULTI,SET b x,EXEC');
    expect(replies[2]).toEqual(runs ? ['+OK'] : expect.stringMatching(/^-TRYAGAIN .*WATCH/));
    expect(appliedArgs.has('x')).toBe(runs);
  });
});

it('a WATCH of too many keys stops its EXEC', async () => {
  const commands = `WATCH${' k'.repeat(64 * 1024)},MULTI,SET b x,EXEC`;
  expect((await run(await open('address'), commands)).appliedArgs).toEqual(new Set());
});

it('a bucket recovers while the other buckets keep the connection busy', async () => {
  const { client, router } = await open('clusterAddress');
  client.send('INCR b\r\nINCR f\r\n');
  (await vi.waitUntil(() => router.held[0], { interval: 1, timeout: 20_000 })).respond(NO_LEADER);
  expect(plain(await client.next())).toMatch(/^-CLUSTERDOWN/);
  client.send('INCR b\r\n');
  await expect.poll(() => router.held, { interval: 1, timeout: 20_000 }).toHaveLength(2);
});

it('a MULTI block that began behind a failure is refused however late it ends', async () => {
  const connection = await open('address');
  await run(connection, 'SET a 1,MULTI,SET b x', [[0, NO_LEADER]]);
  expect((await run(connection, 'EXEC')).replies[0]).toMatch(/^-TRYAGAIN not run/);
});

it('a redirected WATCH stops only an EXEC of the same pipeline', async () => {
  const connection = await open('clusterAddress');
  const { replies } = await run(connection, 'WATCH d,MULTI,SET b x,EXEC,WATCH d');
  expect(replies.join()).toMatch(/^-MOVED.*-TRYAGAIN.*-MOVED/);
  expect((await run(connection, 'MULTI,SET b x,EXEC')).replies[2]).toEqual(['+OK']);
});
