/** Deadlines after an event-loop stall, when Node runs timers before reading sockets. */
import { expect, it } from 'vitest';
import { connect } from '../../src/client/connect.js';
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
