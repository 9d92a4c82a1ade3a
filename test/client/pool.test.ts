/** Endpoint selection and connect timeouts. */
import { describe, expect, it } from 'vitest';
import type { ConnectionOwner } from '../../src/client/connection.js';
import { ConnectionPool } from '../../src/client/pool.js';
import { RoutingTable } from '../../src/client/routing-table.js';
import { ClientSession } from '../../src/client/session.js';
import { systemClock } from '../../src/common/clock.js';
import { RkvError } from '../../src/common/errors.js';
import { manualClock } from '../support/manual-clock.js';
import { FakeStore } from './support/fake-node.js';
import {
  cleanUpAfterEach,
  cleanups,
  connectTo,
  fakeNode,
  silentAddress,
} from './support/harness.js';

cleanUpAfterEach();

/** Disables connect and request timeouts. */
const noTimeoutClock = {
  ...systemClock,
  after: (ms: number, run: () => void) => systemClock.after(ms < 1000 ? ms : ms + 1_000_000, run),
};

describe('connection pool', () => {
  it('dials another node when the connected one is partitioned', async () => {
    const store = new FakeStore();
    const [a, b] = [await fakeNode({ store }), await fakeNode({ store })];
    a.setHandler((_request, respond) => respond(new RkvError('NO_LEADER', 'cut off')));
    const client = await connectTo([a, b]);
    expect(b.watchers).toBe(0);
    expect((await client.set('k', 'v')).applied).toBe(true);
    expect([a.requests.length, b.requests.length]).toEqual([1, 1]);
  });

  it('dials the next node while one is unresponsive', async () => {
    const store = new FakeStore();
    const [a, c] = [await fakeNode({ store }), await fakeNode({ store })];
    const silent = { ...a, address: await silentAddress() };
    const client = await connectTo([a, silent, c], { clock: noTimeoutClock });
    await client.set('k', 'v');
    await a.close();
    const values = await Promise.all([client.get('k'), client.get('k')]);
    expect(values.map((found) => found?.value.toString())).toEqual(['v', 'v']);
  });

  it('doubles the connect timeout up to a limit', async () => {
    const clock = manualClock();
    const broken: string[] = [];
    const owner: ConnectionOwner = {
      session: new ClientSession(),
      clock,
      clusterTime: () => clock.wall(),
      onReady: () => undefined,
      onTopology: () => undefined,
      onClusterTime: () => undefined,
      onWallOffset: () => undefined,
      onResponse: () => undefined,
      onBroken(connection, reason) {
        broken.push(reason);
        pool.onBroken(connection, reason);
      },
    };
    const address = await silentAddress();
    const pool = new ConnectionPool([address], new RoutingTable(), owner);
    cleanups.push(async () => pool.closeAll('the test is over'));
    const timeouts: number[] = [];
    for (let call = 1; call <= 5; call++) {
      pool.open(address);
      const from = clock.monotonic();
      while (broken.length < call) {
        clock.advance(1000);
        clock.runDeferred();
      }
      timeouts.push(clock.monotonic() - from);
    }
    expect(timeouts).toEqual([2000, 4000, 8000, 16_000, 16_000]);
  });
});
