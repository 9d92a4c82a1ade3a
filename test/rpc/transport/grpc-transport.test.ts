import { type AddressInfo, createServer, type Socket } from 'node:net';
import { afterEach, describe, expect, test } from 'vitest';
import { CallError } from '../../../src/rpc/transport/transport.js';
import { nodeId } from '../../../src/shard/ids.js';
import {
  append,
  heartbeat,
  type NodeSpec,
  openNode,
  openPair,
  prevIndexes,
  type TestNode,
  until,
  waitUntilConnected,
} from './harness.js';

const open: TestNode[] = [];
afterEach(async () => {
  await Promise.all(open.splice(0).map(({ transport }) => transport.close()));
});
const pair = async (a: Partial<NodeSpec> = {}, b: Partial<NodeSpec> = {}) => {
  const nodes = await openPair(a, b);
  open.push(...nodes);
  return nodes;
};
const node = async (spec: NodeSpec): Promise<TestNode> => {
  const created = await openNode(spec);
  open.push(created);
  return created;
};

describe('messages', () => {
  test('appends arrive in order, whatever their size', async () => {
    const [a, b] = await pair();
    let prev = 0;
    for (let i = 0; i < 40; i++) {
      // Entries from a few bytes to 10 MiB: several in one envelope, and one in its own.
      const sizes = i % 20 === 9 ? [(i < 20 ? 8.5 : 10) * 1024 * 1024] : [10, 1000, i * 7000];
      a.transport.send(b.id, append(1, prev, sizes));
      prev += sizes.length;
      if (i % 5 === 0) a.transport.flush();
    }
    a.transport.flush();
    await until(() => b.handler.messages().length === 40, 'forty appends');
    const previous = prevIndexes(b.handler.messages());
    expect(previous).toEqual([...previous].sort((x, y) => x - y));
    for (const { message, payloads } of b.handler.messages()) {
      if (message.kind !== 'append') throw new Error('only appends were sent');
      for (const [i, bytes] of payloads.entries()) {
        expect(bytes.length).toBe(message.entries[i]?.size);
        expect(bytes.every((byte) => byte === (message.prevIndex + i) % 256)).toBe(true);
      }
    }
  });

  test('share one envelope per flush', async () => {
    const [a, b] = await pair();
    for (const group of [1, 2, 3]) a.transport.send(b.id, heartbeat(group, 5));
    for (const group of [1, 2, 3]) a.transport.send(b.id, append(group, 0, [10]));
    a.transport.heartbeat(b.id, { node: a.id, wallMs: 1.5, clusterMs: 2.5, ledGroups: [] });
    a.transport.flush();
    await until(() => b.handler.messages().length === 6, 'six messages');
    const envelopes = b.handler.events.filter(({ kind }) => kind === 'messages');
    expect(envelopes.map((e) => e.kind === 'messages' && e.messages.length)).toEqual([3, 3]);
    expect(b.handler.events).toContainEqual({
      kind: 'nodeHeartbeat',
      from: a.id,
      nodeHeartbeat: { node: a.id, wallMs: 1.5, clusterMs: 2.5, ledGroups: [] },
    });
  });
});

describe('calls', () => {
  test('return responses of up to 16 MiB', async () => {
    const [a, b] = await pair();
    b.handler.onCall = (from, method, body, answer) => {
      setImmediate(() => answer(Buffer.concat([Buffer.from([from, method]), body])));
    };
    const bodies = [0, 1, 1000, 16 * 1024 * 1024].map((size) => Buffer.alloc(size, size));
    const answers = await Promise.all(bodies.map((body) => a.transport.call(b.id, 7, body, 5000)));
    for (const [i, answer] of answers.entries()) {
      expect(Buffer.concat([Buffer.from([1, 7]), bodies[i]!]).equals(answer)).toBe(true);
    }
  });

  test('fail as unknown if the peer dies, and as not-sent if it is down', async () => {
    const [a, b] = await pair();
    let requested = 0;
    b.handler.onCall = () => {
      requested += 1;
    };
    const call = a.transport.call(b.id, 1, Buffer.from('x'), 60_000);
    const ended = expect(call).rejects.toMatchObject({ name: 'CallError', outcome: 'unknown' });
    await until(() => requested === 1, 'the request');
    await b.transport.close();
    await ended;
    const later = a.transport.call(b.id, 1, Buffer.from('x'), 60_000);
    await expect(later).rejects.toMatchObject({ outcome: 'not-sent' });
    const toUnknownPeer = a.transport.call(nodeId(9), 1, Buffer.from('x'), 60_000);
    await expect(toUnknownPeer).rejects.toBeInstanceOf(CallError);
  });

  test('fail as unknown on timeout', async () => {
    const [a, b] = await pair();
    b.handler.onCall = () => undefined;
    const call = a.transport.call(b.id, 1, Buffer.from('x'), 30);
    a.transport.flush();
    await expect(call).rejects.toMatchObject({ outcome: 'unknown' });
  });
});

describe('connections', () => {
  test('reconnects to a restarted peer and drops messages for the old process', async () => {
    const [a, b] = await pair();
    const { address } = b.transport;
    await b.transport.close();
    await until(() => !a.transport.connected(b.id), 'the disconnect');
    a.transport.send(b.id, append(1, 0, [10]));
    const again = await node({ id: 2, boot: 2, listen: address });
    again.transport.setPeers(new Map([[a.id, a.transport.address]]));
    await waitUntilConnected(a, again);
    a.transport.send(b.id, append(1, 7, [10]));
    a.transport.flush();
    await until(() => again.handler.messages().length > 0, 'the append');
    expect(prevIndexes(again.handler.messages())).toEqual([7]);
    const seen = a.handler.events.filter(({ kind }) => kind === 'up' || kind === 'down');
    expect(seen).toEqual([
      { kind: 'up', peer: b.id, boot: 'boot-2-1' },
      { kind: 'down', peer: b.id },
      { kind: 'up', peer: b.id, boot: 'boot-2-2' },
    ]);
  });

  test('dials back the address advertised in a hello', async () => {
    const a = await node({ id: 1 });
    const b = await node({ id: 2 });
    b.transport.setPeers(new Map([[a.id, a.transport.address]]));
    await waitUntilConnected(a, b);
    expect(a.handler.events).toEqual([{ kind: 'up', peer: b.id, boot: 'boot-2-1' }]);
  });

  test('dials back immediately even if the configured address is a black hole', async () => {
    const blackHoled: Socket[] = [];
    const old = createServer((socket) => blackHoled.push(socket.on('error', () => undefined)));
    await new Promise<void>((resolve) => void old.listen(0, '127.0.0.1', resolve));
    const { port } = old.address() as AddressInfo;
    // The test would hang if the dialer waited for this timeout.
    const limits = { handshakeTimeoutMs: 600_000 };
    const a = await node({ id: 1, limits });
    const b = await node({ id: 2, limits });
    a.transport.setPeers(new Map([[b.id, `127.0.0.1:${port}`]]));
    await until(() => blackHoled.length === 2, 'the control and data connections');
    b.transport.setPeers(new Map([[a.id, a.transport.address]]));
    await waitUntilConnected(a, b);
    for (const socket of blackHoled) socket.destroy();
    await new Promise((resolve) => void old.close(resolve));
  });
});
