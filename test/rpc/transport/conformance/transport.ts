/**
 * Conformance suite for `Transport` implementations. Each supplies a fixture that opens connected
 * nodes.
 */
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type {
  SnapshotHeader,
  SnapshotSink,
  Transport,
} from '../../../../src/rpc/transport/transport.js';
import {
  groupId,
  logIndex,
  type NodeId,
  nodeId,
  replicaId,
  term,
} from '../../../../src/shard/ids.js';
import {
  append,
  appendReply,
  heartbeat,
  prevIndexes,
  type Recorder,
  recorder,
  until,
} from '../harness.js';

export interface Fixture {
  /** Opens or reopens node `id`. `boot` is its boot count. */
  open(id: number, boot: number, handler: Recorder): Promise<Transport>;
  /** Addresses of all open nodes, for `setPeers`. */
  addresses(): ReadonlyMap<NodeId, string>;
  end(): Promise<void>;
}

const [one, two] = [nodeId(1), nodeId(2)];

const HEADER: SnapshotHeader = {
  group: groupId(4),
  from: replicaId(1),
  to: replicaId(2),
  term: term(3),
  index: logIndex(1000),
  indexTerm: term(2),
  formatVersion: 1,
  descriptor: Buffer.from('descriptor'),
  dataBytes: 10,
};

interface Sink extends SnapshotSink {
  readonly header: SnapshotHeader;
  readonly chunks: string[];
  ended: string | null;
}

/** A recording sink that rejects the chunk equal to `refused`. */
function createSink(header: SnapshotHeader, refused?: string): Sink {
  const sink: Sink = {
    header,
    chunks: [],
    ended: null,
    async chunk(bytes) {
      const text = Buffer.from(bytes).toString();
      if (text === refused) throw new Error(`no ${text} here`);
      sink.chunks.push(text);
    },
    async finish({ chunks, records, digest }) {
      sink.ended = `${chunks} chunks, ${records} records, ${digest}`;
    },
    abort(reason) {
      sink.ended = `aborted: ${reason}`;
    },
  };
  return sink;
}

async function* createChunks(...texts: readonly string[]): AsyncGenerator<Uint8Array> {
  for (const text of texts) {
    if (text === 'throw') throw new Error('the source failed');
    yield Buffer.from(text);
  }
}

export function transportConformance(name: string, createFixture: () => Fixture): void {
  describe(`transport: ${name}`, () => {
    let fixture: Fixture;
    let a: Transport;
    let b: Transport;
    let handlerA: Recorder;
    let handlerB: Recorder;

    beforeEach(async () => {
      fixture = createFixture();
      handlerA = recorder();
      handlerB = recorder();
      a = await fixture.open(1, 1, handlerA);
      b = await fixture.open(2, 1, handlerB);
      a.setPeers(fixture.addresses());
      b.setPeers(fixture.addresses());
      await until(() => a.connected(two) && b.connected(one), 'the connection');
    });
    afterEach(() => fixture.end());

    it('reports onPeerUp on both sides before delivering messages', async () => {
      a.send(two, heartbeat(1, 1));
      a.flush();
      await until(() => handlerB.messages().length === 1, 'the heartbeat');
      expect(handlerA.events).toEqual([{ kind: 'up', peer: two, boot: 'boot-2-1' }]);
      expect(handlerB.events[0]).toEqual({ kind: 'up', peer: one, boot: 'boot-1-1' });
    });

    it('delivers messages intact, in one envelope per flush and stream', async () => {
      const sent = [append(1, 0, [3, 0, 50]), append(2, 7, []), appendReply(3, 9)];
      for (const message of sent) a.send(two, message);
      a.flush();
      await until(() => handlerB.messages().length === 3, 'three messages');
      const plain = JSON.parse(JSON.stringify(handlerB.messages())) as typeof sent;
      expect(plain.sort((x, y) => x.group - y.group)).toEqual(JSON.parse(JSON.stringify(sent)));
      expect(handlerB.events.filter(({ kind }) => kind === 'messages')).toHaveLength(1);
    });

    it('sends nothing before the flush', async () => {
      a.send(two, heartbeat(1, 1));
      let requested = false;
      handlerB.onCall = (_from, _method, _body, respond) => {
        requested = handlerB.messages().length === 0;
        respond(Buffer.alloc(0));
      };
      b.send(one, heartbeat(5, 1));
      b.flush();
      await until(() => handlerA.messages().length === 1, 'the heartbeat the other way');
      expect(handlerB.messages()).toEqual([]);
      expect(requested).toBe(false);
    });

    it('preserves append order under flow control', async () => {
      for (let i = 0; i < 300; i++) {
        a.send(two, append(1, i, [2000]));
        if (i % 3 === 0) a.flush();
      }
      a.flush();
      await until(() => handlerB.messages().length === 300, 'all appends');
      expect(prevIndexes(handlerB.messages())).toEqual(Array.from({ length: 300 }, (_, i) => i));
    });

    it('copies received payloads', async () => {
      const message = append(1, 0, [64]);
      a.send(two, message);
      a.flush();
      await until(() => handlerB.messages().length === 1, 'the append');
      message.payloads[0]?.fill(0xff);
      expect(handlerB.messages()[0]?.payloads[0]).toEqual(Buffer.alloc(64, 0));
    });

    it('coalesces node heartbeats without losing the leadership list', async () => {
      const ledGroups = [{ group: groupId(3), term: term(5), replica: replicaId(8) }];
      a.heartbeat(two, { node: one, wallMs: 10, clusterMs: 11, ledGroups });
      a.heartbeat(two, { node: one, wallMs: 20, clusterMs: 21, ledGroups: null });
      a.flush();
      await until(
        () => handlerB.events.some(({ kind }) => kind === 'nodeHeartbeat'),
        'the node heartbeat',
      );
      expect(handlerB.events.filter(({ kind }) => kind === 'nodeHeartbeat')).toEqual([
        {
          kind: 'nodeHeartbeat',
          from: one,
          nodeHeartbeat: { node: one, wallMs: 20, clusterMs: 21, ledGroups },
        },
      ]);
    });

    it('coalesces queued Raft heartbeats only for the same replica', async () => {
      a.send(two, heartbeat(1, 1));
      a.send(two, heartbeat(1, 2));
      a.send(two, heartbeat(1, 3, 9));
      a.flush();
      await until(() => handlerB.messages().length > 0, 'heartbeats');
      const commits = handlerB
        .messages()
        .map(({ message }) => 'commit' in message && message.commit);
      expect(commits).toEqual([2, 3]);
    });

    it('matches out-of-order responses to their requests', async () => {
      const responders: (() => void)[] = [];
      handlerB.onCall = (from, method, body, respond) => {
        responders.push(() => respond(Buffer.concat([Buffer.from([from, method]), body])));
      };
      const calls = ['x', 'y', 'z'].map((text, i) => a.call(two, i, Buffer.from(text), 5000));
      await until(() => responders.length === 3, 'three requests');
      for (const respond of responders.reverse()) respond();
      const texts = (await Promise.all(calls)).map((bytes) => Buffer.from(bytes).toString());
      expect(texts).toEqual(['\x01\x00x', '\x01\x01y', '\x01\x02z']);
    });

    it('fails calls with an unknown outcome on timeout or disconnect', async () => {
      let requested = 0;
      handlerB.onCall = () => {
        requested += 1;
      };
      const late = a.call(two, 1, Buffer.from('x'), 30);
      a.flush();
      await expect(late).rejects.toMatchObject({ name: 'CallError', outcome: 'unknown' });
      const lost = a.call(two, 1, Buffer.from('y'), 60_000);
      const ended = expect(lost).rejects.toMatchObject({ outcome: 'unknown' });
      await until(() => requested === 2, 'the second request');
      await b.close();
      await ended;
      await until(() => handlerA.events.some(({ kind }) => kind === 'down'), 'the disconnect');
      const never = a.call(two, 1, Buffer.from('z'), 60_000);
      await expect(never).rejects.toMatchObject({ outcome: 'not-sent' });
    });

    it.each(['connection', 'peer'])(
      'delivers a call at most once, across a new %s',
      async (what) => {
        const received: string[] = [];
        const onCall: Recorder['onCall'] = (_from, _method, body, respond) => {
          received.push(Buffer.from(body).toString());
          if (received.at(-1) === 'last') respond(body);
        };
        handlerB.onCall = onCall;
        const unanswered = a.call(two, 1, Buffer.from('first'), 60_000).catch(() => undefined);
        await until(() => received.length === 1, 'the first request');
        if (what === 'connection') b.setPeers(new Map());
        else await b.close();
        await until(() => !a.connected(two), 'the disconnect');
        if (what === 'peer') b = await fixture.open(2, 2, Object.assign(recorder(), { onCall }));
        b.setPeers(fixture.addresses());
        a.setPeers(fixture.addresses());
        await until(() => a.connected(two) && b.connected(one), 'the second connection');
        await a.call(two, 1, Buffer.from('last'), 60_000);
        expect(received).toEqual(['first', 'last']);
        await unanswered;
      },
    );

    it('reconnects to a restarted peer and drops messages for the old process', async () => {
      await b.close();
      await until(() => !a.connected(two), 'the disconnect');
      a.send(two, append(1, 0, [1]));
      const again = recorder();
      const b2 = await fixture.open(2, 2, again);
      b2.setPeers(fixture.addresses());
      a.setPeers(fixture.addresses());
      await until(() => a.connected(two) && b2.connected(one), 'the second connection');
      a.send(two, append(1, 5, [1]));
      a.flush();
      await until(() => again.messages().length > 0, 'the append');
      expect(prevIndexes(again.messages())).toEqual([5]);
      expect(handlerA.events).toEqual([
        { kind: 'up', peer: two, boot: 'boot-2-1' },
        { kind: 'down', peer: two },
        { kind: 'up', peer: two, boot: 'boot-2-2' },
      ]);
    });

    it('disconnects a peer removed by setPeers', async () => {
      a.setPeers(new Map());
      expect(a.connected(two)).toBe(false);
      expect(handlerA.events.at(-1)).toEqual({ kind: 'down', peer: two });
      await until(
        () => handlerB.events.some(({ kind }) => kind === 'down'),
        'the disconnect over there',
      );
    });

    it('streams snapshot chunks in order', async () => {
      const sinks: Sink[] = [];
      handlerB.onSnapshot = (_from, header) => {
        const sink = createSink(header);
        sinks.push(sink);
        return sink;
      };
      const summary = () => ({
        chunks: 3,
        records: 30,
        digest: 300,
      });
      await a.sendSnapshot(two, HEADER, createChunks('a', '', 'c'), summary);
      expect(sinks).toHaveLength(1);
      expect(sinks[0]).toMatchObject({
        chunks: ['a', '', 'c'],
        ended: '3 chunks, 30 records, 300',
      });
      expect(JSON.stringify(sinks[0]?.header)).toBe(JSON.stringify(HEADER));
    });

    it('fails a snapshot whose header or chunk is refused', async () => {
      const summary = () => ({
        chunks: 2,
        records: 0,
        digest: 0,
      });
      const send = () => a.sendSnapshot(two, HEADER, createChunks('a', 'b'), summary);
      await expect(send()).rejects.toMatchObject({
        name: 'SnapshotError',
        outcome: 'refused',
        message: 'no snapshot is expected',
      });
      const sinks: Sink[] = [];
      handlerB.onSnapshot = (_from, header) => {
        const sink = createSink(header, 'b');
        sinks.push(sink);
        return sink;
      };
      await expect(send()).rejects.toMatchObject({ outcome: 'refused', message: 'no b here' });
      expect(sinks[0]).toMatchObject({ chunks: ['a'], ended: null });
    });

    it('aborts the sink when the source fails or the sender closes', async () => {
      const sinks: Sink[] = [];
      handlerB.onSnapshot = (_from, header) => {
        const sink = createSink(header);
        sinks.push(sink);
        return sink;
      };
      const summary = () => ({
        chunks: 2,
        records: 0,
        digest: 0,
      });
      const failing = a.sendSnapshot(two, HEADER, createChunks('a', 'throw'), summary);
      await expect(failing).rejects.toThrow('the source failed');
      await until(() => sinks[0]?.ended != null, 'the abort');
      expect(sinks[0]).toMatchObject({ chunks: ['a'], ended: 'aborted: the source failed' });

      let resume = (): void => undefined;
      const more = new Promise<void>((resolve) => {
        resume = resolve;
      });
      async function* slow(): AsyncGenerator<Uint8Array> {
        yield Buffer.from('a');
        await more;
        yield Buffer.from('b');
      }
      const cut = a.sendSnapshot(two, HEADER, slow(), summary);
      const ended = expect(cut).rejects.toMatchObject({ outcome: 'lost' });
      await until(() => sinks[1]?.chunks.length === 1, 'the first chunk');
      await a.close();
      resume();
      await ended;
      await until(() => sinks[1]?.ended != null, 'the second abort');
      expect(sinks[1]?.ended).toMatch(/^aborted: /);
    });

    it('does not send a snapshot to an unknown peer', async () => {
      const summary = () => ({
        chunks: 0,
        records: 0,
        digest: 0,
      });
      const sent = a.sendSnapshot(nodeId(9), HEADER, createChunks(), summary);
      await expect(sent).rejects.toMatchObject({ outcome: 'not-sent' });
    });

    it('emits no events after close', async () => {
      await a.close();
      await until(() => handlerB.events.some(({ kind }) => kind === 'down'), 'the disconnect');
      a.send(two, heartbeat(1, 1));
      a.flush();
      expect(a.connected(two)).toBe(false);
      expect(handlerA.events.map(({ kind }) => kind)).toEqual(['up', 'down']);
      await a.close();
    });
  });
}
