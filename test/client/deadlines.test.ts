/** Deadlines after an event-loop stall, when Node runs timers before reading sockets. */
import { expect, it } from 'vitest';
import { connect } from '../../src/client/connect.js';
import { manualClock } from '../support/manual-clock.js';
import { endAfterEach, ends, fakeNode, turns, until, wayTo } from './support/harness.js';

endAfterEach();

const TIMEOUT_MS = 5000;

async function clientWithHands() {
  const node = await fakeNode();
  const way = await wayTo(node);
  const clock = { ...manualClock(), endOfTurn: (run: () => void) => void setImmediate(run) };
  const made = await connect({ endpoints: [way.address], timeoutMs: TIMEOUT_MS, clock });
  ends.push(() => made.close());
  return { node, way, clock, made };
}

it('accepts a response that is already buffered when the deadline fires', async () => {
  const { way, clock, made } = await clientWithHands();
  await made.set('k', 'before');
  way.hold();
  const write = made.set('k', 'after', { getOld: true });
  await until(() => way.held.includes('before'));
  await turns(1);
  way.release();
  clock.advance(TIMEOUT_MS);
  expect(await write).toMatchObject({ applied: true, previous: Buffer.from('before') });
});

it('expires a request promptly when no response is buffered', async () => {
  const { node, way, clock, made } = await clientWithHands();
  way.hold();
  const write = made.set('k', 'v').catch((error) => error.code);
  await until(() => node.seen.length === 1);
  clock.advance(TIMEOUT_MS);
  expect(await Promise.race([write, turns(2)])).toBe('OUTCOME_UNKNOWN');
});

it('does not send a request after its deadline', async () => {
  const { node, clock, made } = await clientWithHands();
  const write = made.set('k', 'v').catch((error) => error.kind);
  clock.advance(TIMEOUT_MS);
  expect(await write).toBe('refused');
  await made.get('k');
  expect(node.seen.length).toBe(1);
});
