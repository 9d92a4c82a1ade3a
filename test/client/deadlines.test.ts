/** Deadlines of long commands, and after a stall, when Node runs timers before reading sockets. */
import { expect, it } from 'vitest';
import { connect } from '../../src/client/connect.js';
import type { RoutedResponse } from '../../src/cluster/router/types.js';
import { RkvError } from '../../src/common/errors.js';
import { manualClock } from '../support/manual-clock.js';
import {
  cleanUpAfterEach,
  cleanups,
  fakeNode,
  loopIterations,
  startProxy,
  until,
} from './support/harness.js';

cleanUpAfterEach();

const TIMEOUT_MS = 5000;

async function clientWithManualClock() {
  const node = await fakeNode();
  const proxy = await startProxy(node);
  const clock = { ...manualClock(), defer: (run: () => void) => void setImmediate(run) };
  const client = await connect({ endpoints: [proxy.address], timeoutMs: TIMEOUT_MS, clock });
  cleanups.push(() => client.close());
  return { node, way: proxy, clock, made: client };
}

it('accepts a response that is already buffered when the deadline fires', async () => {
  const { way: proxy, clock, made: client } = await clientWithManualClock();
  await client.set('k', 'before');
  proxy.hold();
  const write = client.set('k', 'after', { getOld: true });
  await until(() => proxy.held.includes('before'));
  await loopIterations(1);
  proxy.release();
  clock.advance(TIMEOUT_MS);
  expect(await write).toMatchObject({ applied: true, previous: Buffer.from('before') });
});

it('expires a request promptly when no response is buffered', async () => {
  const { node, way: proxy, clock, made: client } = await clientWithManualClock();
  proxy.hold();
  const write = client.set('k', 'v').catch((error) => error.code);
  await until(() => node.requests.length === 1);
  clock.advance(TIMEOUT_MS);
  expect(await Promise.race([write, loopIterations(2)])).toBe('OUTCOME_UNKNOWN');
});

it('does not send a request after its deadline', async () => {
  const { node, clock, made: client } = await clientWithManualClock();
  const write = client.set('k', 'v').catch((error) => error.kind);
  clock.advance(TIMEOUT_MS);
  expect(await write).toBe('refused');
  await client.get('k');
  expect(node.requests.length).toBe(1);
});

it.each([
  [1_000_000, {}, 'applied'],
  [1_000_000, { timeoutMs: TIMEOUT_MS }, 'OUTCOME_UNKNOWN'],
  [250_000, {}, 'OUTCOME_UNKNOWN'],
])('ends a slow write of %i bytes with options %j as %s', async (bytes, options, expected) => {
  const node = await fakeNode();
  const clock = { ...manualClock(), defer: (run: () => void) => void setImmediate(run) };
  const client = await connect({ endpoints: [node.address], clock });
  cleanups.push(() => client.close());
  const held: ((response: RoutedResponse) => void)[] = [];
  node.setHandler((_, respond) => void held.push(respond));
  const set = { name: 'set', database: 0, args: [Buffer.from('k'), Buffer.alloc(bytes)] };
  const outcome = client.execute(set, options).catch((error) => error.code);
  await until(() => held.length === 1);
  clock.advance(TIMEOUT_MS + 500);
  await loopIterations(3);
  held[0]!('applied');
  expect(await outcome).toBe(expected);
});

/** Starts a write that the node reports as long, and lets the default timeout pass. */
async function startLongCommand(options: { timeoutMs?: number } = {}) {
  const node = await fakeNode();
  const clock = { ...manualClock(), defer: (run: () => void) => void setImmediate(run) };
  const client = await connect({ endpoints: [node.address], clock });
  cleanups.push(() => client.close());
  const held: ((response: RoutedResponse) => void)[] = [];
  node.setHandler((request, respond) => {
    if (!request.work.isWrite) return respond(null);
    request.onLong?.();
    held.push(respond);
  });
  const rename = { name: 'rename', database: 0, args: [Buffer.from('a'), Buffer.from('b')] };
  const outcome = client.execute(rename, options).catch((error) => error.code);
  await until(() => held.length === 1);
  // Its reply arrives after the notice.
  await client.get('k');
  clock.advance(4 * TIMEOUT_MS);
  await loopIterations(3);
  return { node, outcome, respond: held[0]! };
}

it('waits for a long command without retrying it', async () => {
  const { node, outcome, respond } = await startLongCommand();
  respond('OK');
  expect(await outcome).toBe('OK');
  expect(node.requests.filter(({ work }) => work.isWrite)).toHaveLength(1);
});

it.each(['before', 'after'])(
  'stops a long command that is aborted %s its notice, and never resends it',
  async (when) => {
    const node = await fakeNode();
    const client = await connect({ endpoints: [node.address] });
    cleanups.push(() => client.close());
    const held: ((response: RoutedResponse) => void)[] = [];
    node.setHandler(({ work }, respond) =>
      work.isWrite ? void held.push(respond) : respond(null),
    );
    const control = new AbortController();
    const outcome = client.incr('n', 1n, { signal: control.signal }).catch((error) => error.code);
    await until(() => held.length === 1);
    if (when === 'before') control.abort();
    const [request] = node.requests;
    const stops: string[] = [];
    request!.onLong!();
    request!.onLongCommand!({ stop: ({ code }) => stops.push(code) > 0 });
    // Its reply arrives after the notice.
    await client.get('k');
    control.abort();
    expect(await outcome).toBe('OUTCOME_UNKNOWN');
    await until(() => stops.length > 0);
    held[0]!(new RkvError('NO_LEADER', 'this would be retried'));
    await client.get('k');
    await client.get('k');
    expect({ stops, writes: held.length }).toEqual({ stops: ['CANCELLED'], writes: 1 });
  },
);

it('applies an explicit timeout to a long command', async () => {
  const { outcome } = await startLongCommand({ timeoutMs: TIMEOUT_MS });
  expect(await outcome).toBe('OUTCOME_UNKNOWN');
});

it('does not retry a long command that fails after the default timeout', async () => {
  const { outcome, respond } = await startLongCommand();
  respond(new RkvError('OVERLOADED', 'no worker'));
  expect(await outcome).toBe('OVERLOADED');
});

it('gives up on a long command when its node goes away', async () => {
  const { node, outcome } = await startLongCommand();
  await node.server.close(0);
  expect(await outcome).toBe('OUTCOME_UNKNOWN');
});
