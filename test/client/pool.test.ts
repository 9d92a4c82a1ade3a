/** Endpoint selection and connect timeouts. */
import { describe, expect, it } from 'vitest';
import type { LinkOwner } from '../../src/client/link.js';
import { LinkPool } from '../../src/client/pool.js';
import { Steering } from '../../src/client/steering.js';
import { systemClock } from '../../src/common/clock.js';
import { RkvError } from '../../src/common/errors.js';
import { createPrng } from '../../src/common/prng.js';
import { manualClock } from '../support/manual-clock.js';
import { FakeStore } from './support/fake-node.js';
import { client, endAfterEach, ends, fakeNode, silentAddress } from './support/harness.js';

endAfterEach();

/** Disables connect and request timeouts. */
const patientClock = {
  ...systemClock,
  after: (ms: number, run: () => void) => systemClock.after(ms < 1000 ? ms : ms + 1_000_000, run),
};

describe('connection pool', () => {
  it('dials another node when the connected one is partitioned', async () => {
    const store = new FakeStore();
    const [a, b] = [await fakeNode({ store }), await fakeNode({ store })];
    a.behave((_request, answer) => answer(new RkvError('NO_LEADER', 'cut off')));
    const made = await client([a, b]);
    expect(b.watchers).toBe(0);
    expect((await made.set('k', 'v')).applied).toBe(true);
    expect([a.seen.length, b.seen.length]).toEqual([1, 1]);
  });

  it('dials the next node while one is unresponsive', async () => {
    const store = new FakeStore();
    const [a, c] = [await fakeNode({ store }), await fakeNode({ store })];
    const silent = { ...a, address: await silentAddress() };
    const made = await client([a, silent, c], { clock: patientClock });
    await made.set('k', 'v');
    await a.close();
    const values = await Promise.all([made.get('k'), made.get('k')]);
    expect(values.map((found) => found?.value.toString())).toEqual(['v', 'v']);
  });

  it('doubles the connect timeout up to a limit', async () => {
    const clock = manualClock();
    const broken: string[] = [];
    const owner: LinkOwner = {
      session: '',
      clock,
      markAt: () => 1,
      clusterTime: () => clock.wall(),
      onHello: () => undefined,
      onTopology: () => undefined,
      onNow: () => undefined,
      onAnswer: () => undefined,
      onBroken(link, reason) {
        broken.push(reason);
        pool.onBroken(link, reason);
      },
    };
    const address = await silentAddress();
    const pool = new LinkPool([address], new Steering(), owner, createPrng(1));
    ends.push(async () => pool.closeAll('the test is over'));
    const patience: number[] = [];
    for (let call = 1; call <= 5; call++) {
      pool.open(address);
      const from = clock.monotonic();
      while (broken.length < call) {
        clock.advance(1000);
        clock.endTurns();
      }
      patience.push(clock.monotonic() - from);
    }
    expect(patience).toEqual([2000, 4000, 8000, 16_000, 16_000]);
  });
});
