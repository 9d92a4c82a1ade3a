/** Connecting and reconnecting. */
import { type AddressInfo, createServer } from 'node:net';
import { describe, expect, it } from 'vitest';
import { connect } from '../../src/client/connect.js';
import { manualClock } from '../support/manual-clock.js';
import {
  cleanUpAfterEach,
  cleanups,
  connectTo,
  deadAddress,
  fakeNode,
  loopIterations,
  silentAddress,
  twoNodes,
  until,
} from './support/harness.js';

cleanUpAfterEach();

const manualTimerClock = () => ({
  ...manualClock(),
  defer: (run: () => void) => void setImmediate(run),
});

/** Maximum backoff after the first connection failure. */
const BACKOFF_MS = 50;

describe('connecting', () => {
  it('lists the addresses tried when no node is reachable', async () => {
    const address = await deadAddress();
    await expect(connect({ endpoints: [address] })).rejects.toMatchObject({
      code: 'UNREACHABLE',
      message: `cannot reach any node at ${address} (connection refused)`,
    });
  });

  it('reports a port that does not speak gRPC', async () => {
    const server = createServer((socket) => socket.end('-ERR Protocol error\r\n'));
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    await expect(connect({ endpoints: [address] })).rejects.toMatchObject({
      message: `cannot reach any node at ${address} (not a node's gRPC port)`,
    });
    server.close();
  });

  it('fails over to the next endpoint', async () => {
    const node = await fakeNode();
    const client = await connect({ endpoints: [await deadAddress(), node.address] });
    cleanups.push(() => client.close());
    expect((await client.set('k', 'v')).applied).toBe(true);
  });

  it('times out on a port that accepts but never responds', async () => {
    const endpoints = [await silentAddress()];
    await expect(connect({ endpoints, timeoutMs: 200 })).rejects.toMatchObject({
      code: 'UNREACHABLE',
    });
  });

  it('applies one timeout across all endpoints', async () => {
    const clock = manualTimerClock();
    const endpoints = [await silentAddress(), await silentAddress(), await silentAddress()];
    const outcome = connect({ endpoints, timeoutMs: 500, clock }).catch((error) => error.code);
    clock.advance(500);
    expect(await Promise.race([outcome, loopIterations(3)])).toBe('UNREACHABLE');
  });

  it('deduplicates endpoints and waits for the full timeout', async () => {
    const clock = manualTimerClock();
    const address = await silentAddress();
    const endpoints = [address, address, address];
    const outcome = connect({ endpoints, clock }).catch((error) => error.message);
    clock.advance(4999);
    expect(await Promise.race([outcome, loopIterations(3)])).toBe('nothing');
    clock.advance(1);
    expect(await Promise.race([outcome, loopIterations(3)])).toBe(
      `cannot reach any node at ${address} (connection timed out)`,
    );
  });

  it('connects despite an event-loop stall longer than the timeout', async () => {
    const clock = manualTimerClock();
    const node = await fakeNode();
    for (const busyFrom of [0, 1, 4]) {
      const client = connect({ endpoints: [node.address], clock });
      await loopIterations(busyFrom);
      clock.stall(60_000);
      await (await client).close();
    }
  });

  it('rejects malformed endpoints', async () => {
    for (const endpoint of ['', 'host', 'host:0', 'host:99999', 'a b:1']) {
      await expect(connect({ endpoints: [endpoint] })).rejects.toMatchObject({ code: 'USAGE' });
    }
    await expect(connect({ endpoints: [] })).rejects.toMatchObject({ code: 'USAGE' });
  });

  it('disconnects from a node of another cluster', async () => {
    const [a, b] = [await fakeNode(), await fakeNode()];
    b.setTopology({ ...twoNodes(a, b, 1), clusterId: 'another' });
    const client = await connectTo([a, b]);
    a.setTopology(twoNodes(a, b, 2, 2));
    await until(() => client.topology?.version === 2);
    for (let i = 0; i < 40; i++) await client.set(`key${i}`, 'v');
    expect(a.requests.length).toBe(40);
    expect(b.requests.length).toBe(0);
  });
});

describe('a broken connection', () => {
  it('is reopened within the backoff, repeatedly', async () => {
    const clock = manualTimerClock();
    let node = await fakeNode();
    const { address } = node;
    const client = await connectTo([node], { clock });
    for (const round of [1, 2, 3]) {
      await node.close();
      node = await fakeNode({ listen: address });
      const write = client.set('k', `${round}`).then(() => 'answered');
      await loopIterations(20);
      clock.advance(BACKOFF_MS);
      expect(await Promise.race([write, loopIterations(2000)])).toBe('answered');
    }
  });
});

describe('administration', () => {
  it('prefers a connected node over the first endpoint', async () => {
    const node = await fakeNode();
    const client = await connect({ endpoints: [await silentAddress(), node.address] });
    cleanups.push(() => client.close());
    expect(await client.admin.probe({ timeoutMs: 2000 })).toEqual([1, 2, 3, 4]);
  });
});
