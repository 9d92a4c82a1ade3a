/** Publishers wait only for nodes that may have subscribers, and a confirmed subscriber misses nothing or is closed. */
import { describe, expect, it, vi } from 'vitest';
import type { Mode } from '../../../src/redis/connection/client.js';
import { encodeCommand } from '../../redis/support/encode-command.js';
import { type Plain, plain } from '../../redis/support/resp-client.js';
import type { RespValue } from '../../redis/support/resp-value.js';
import { openRedisPort } from '../node/redis-port.js';
import { SCENARIO_TIMEOUT_MS, Scenario, type ScenarioOptions } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

const SLOW_LINK_MS = 100;
/** A few syncs and round trips between healthy nodes. */
const FAST_MS = 50;
/** Long enough for the nodes to learn that a new peer has no subscribers. */
const SETTLE_MS = 3000;
/** The same for a peer whose last subscriber has left. */
const LINGER_MS = 12_000;

/** Node 1 leads both shards. */
async function open(config: ScenarioOptions = {}): Promise<Scenario> {
  const options = { shards: 2, balanceMs: 0, notifyKeyspaceEvents: 'KEA' };
  const scenario = await Scenario.open({ spreadLeaders: false, options, ...config });
  await scenario.makeLeader(1);
  await scenario.advance(SETTLE_MS);
  return scenario;
}

function connect(scenario: Scenario, node: number, mode: Mode = 'standalone') {
  const { process, resp } = scenario.node(node).running!;
  const { timeline } = scenario.cluster;
  const received: Plain[] = [];
  const destroy = vi.fn();
  const onReply = (reply: RespValue) => received.push(plain(reply));
  const connection = openRedisPort(resp!)(onReply, undefined, mode, { destroy });
  const send = (...lines: string[]): void => {
    const bytes = Buffer.concat(lines.map((line) => encodeCommand(line.split(' '))));
    process.receive('request', () => connection.onData(bytes));
  };
  const next = async (): Promise<Plain> => {
    await scenario.until('a reply or message arrives', () => received.length > 0);
    return received.shift()!;
  };
  const call = async (line: string, maxMs = Infinity): Promise<Plain> => {
    const start = timeline.now;
    send(line);
    const reply = await next();
    expect(timeline.now - start, `latency of ${line}`).toBeLessThan(maxMs);
    return reply;
  };
  return { received, send, next, call, isClosed: () => destroy.mock.calls.length > 0 };
}

const wire = (scenario: Scenario, from: number, to: number) =>
  scenario.cluster.network.wire(scenario.node(from).id, scenario.node(to).id);

function slowNode3(scenario: Scenario): void {
  for (const other of [1, 2])
    for (const each of [wire(scenario, other, 3), wire(scenario, 3, other)])
      each.minLatencyMs = each.maxLatencyMs = SLOW_LINK_MS;
}

const freezeNode3 = (scenario: Scenario): void => scenario.node(3).running!.process.pause();

describe.each([
  ['slow', slowNode3],
  ['frozen', freezeNode3],
])('a %s node without subscribers', (_name, injectFault) => {
  it('delays no publisher, although it has a tracking client', async () => {
    const scenario = await open();
    const subscriber = connect(scenario, 2);
    await subscriber.call('SUBSCRIBE news');
    await subscriber.call('SSUBSCRIBE news');
    await connect(scenario, 3).call('SUBSCRIBE __redis__:invalidate');
    injectFault(scenario);
    for (const node of [1, 2]) {
      const { call } = connect(scenario, node);
      expect(await call('PUBLISH news 1', FAST_MS)).toBe(1);
      expect(await call('SPUBLISH news 2', FAST_MS)).toBe(1);
      expect(await call("EVAL return(redis.call('publish','news',3)) 0", FAST_MS)).toBe(1);
      const numsub = "EVAL return(redis.call('pubsub','numsub','news')) 0";
      expect(await call(numsub, FAST_MS)).toEqual(['news', 1]);
      expect(await call('PUBSUB NUMSUB news', FAST_MS)).toEqual(['news', 1]);
      expect(await call('PUBSUB SHARDCHANNELS', FAST_MS)).toEqual(['news']);
      expect(await call('SET a 1', FAST_MS)).toBe('+OK');
      expect(await call('MSET a 1 b 1', FAST_MS)).toBe('+OK');
      expect(await connect(scenario, node, 'cluster').call('PUBLISH news 4', FAST_MS)).toBe(1);
    }
    await scenario.until('all messages arrive', () => subscriber.received.length === 8, FAST_MS);
  });

  it('delays no expiry event', async () => {
    const scenario = await open();
    const { call, received } = connect(scenario, 2);
    await call('SUBSCRIBE __keyevent@0__:expired');
    // Their events need several batches.
    const keys = 600;
    const script = `for\ti=1,${keys}\tdo\tredis.call('set','{a}'..i,1,'px',100)end`;
    await connect(scenario, 1).call(`EVAL ${script} 1 a`);
    injectFault(scenario);
    await scenario.until('the first key expires', () => received.length > 0);
    await scenario.until('all keys expire', () => received.length === keys, 2 * SLOW_LINK_MS);
  });

  it('delays only the first SUBSCRIBE of another node, for a bounded time', async () => {
    const scenario = await open();
    injectFault(scenario);
    const subscriber = connect(scenario, 2);
    subscriber.send('SUBSCRIBE news');
    await scenario.advance(10);
    // Some applications publish without waiting for the confirmation.
    for (const node of [1, 2])
      expect(await connect(scenario, node).call(`PUBLISH news ${node}`, FAST_MS)).toBe(1);
    await connect(scenario, 2).call('SUBSCRIBE __redis__:invalidate', FAST_MS);
    await scenario.until('all is received', () => subscriber.received.length === 3, 1300);
    expect(subscriber.received.splice(0)).toEqual([
      ['subscribe', 'news', 1],
      ['message', 'news', '1'],
      ['message', 'news', '2'],
    ]);
    await subscriber.call('UNSUBSCRIBE', FAST_MS);
    await scenario.advance(1000);
    await subscriber.call('SUBSCRIBE news', FAST_MS);
  });
});

it('a node receives messages from its first confirmation until its last subscriber has left', async () => {
  const scenario = await open();
  slowNode3(scenario);
  const publisher = connect(scenario, 1);
  for (const prefix of ['', 'P', 'S']) {
    const publish = `${prefix === 'S' ? 'S' : ''}PUBLISH news 1`;
    const [first, second] = [connect(scenario, 3), connect(scenario, 3)];
    first.send(`${prefix}SUBSCRIBE news`);
    await second.call(`${prefix}SUBSCRIBE news`);
    expect(await publisher.call(publish)).toBe(2);
    first.send(`${prefix}UNSUBSCRIBE`);
    await scenario.advance(LINGER_MS);
    expect(await publisher.call(publish)).toBe(1);
    second.send(`${prefix}UNSUBSCRIBE`);
    await scenario.advance(LINGER_MS);
    expect(await publisher.call(publish, FAST_MS)).toBe(0);
  }
});

it('the tracking channel still works as an ordinary channel', async () => {
  const scenario = await open();
  const channel = '__redis__:invalidate';
  await connect(scenario, 3).call(`SUBSCRIBE ${channel}`);
  const { call } = connect(scenario, 1);
  expect(await call(`PUBLISH ${channel} 1`)).toBe(1);
  expect(await call(`EVAL return(redis.call('publish','${channel}',1)) 0`)).toBe(1);
  expect(await call(`PUBSUB NUMSUB ${channel}`)).toEqual([channel, 1]);
  expect(await call('PUBSUB CHANNELS')).toEqual([channel]);
});

it('a node that was frozen during a SUBSCRIBE delivers what its clients published meanwhile', async () => {
  const scenario = await open();
  const publisher = connect(scenario, 3);
  slowNode3(scenario);
  freezeNode3(scenario);
  await scenario.advance(1500);
  await connect(scenario, 2).call('SUBSCRIBE news', FAST_MS);
  publisher.send('PUBLISH news 1');
  scenario.node(3).running!.process.resume(true);
  expect(await publisher.next()).toBe(1);
});

it('a lost announcement is repeated', async () => {
  const scenario = await open();
  const subscriber = connect(scenario, 3);
  wire(scenario, 3, 1).loss = 1000;
  subscriber.send('SUBSCRIBE news');
  await scenario.advance(FAST_MS);
  wire(scenario, 3, 1).loss = 0;
  await subscriber.next();
  expect(await connect(scenario, 1).call('PUBLISH news 1')).toBe(1);
});

it('SUBSCRIBE gives up on a live peer that answers no calls', async () => {
  const scenario = await open();
  Object.assign(scenario.node(3).running!.transport!.options.handler, { onCall: () => undefined });
  await connect(scenario, 2).call('SUBSCRIBE news', 3000 + FAST_MS);
  await connect(scenario, 2).call('SUBSCRIBE news', FAST_MS);
});

it('a waiting SUBSCRIBE holds up the commands behind it, but not the replies before it', async () => {
  const scenario = await open();
  slowNode3(scenario);
  const { send, received } = connect(scenario, 2);
  send('HELLO 3', 'SUBSCRIBE news', 'SET a 1');
  await scenario.advance(FAST_MS);
  expect(received).toHaveLength(1);
  expect(await scenario.get('a')).toBeNull();
  await scenario.until('all replies arrive', () => received.length === 3);
});

it('no message overtakes the reply of a transaction that subscribes', async () => {
  const scenario = await open();
  slowNode3(scenario);
  const { send, call, next } = connect(scenario, 2);
  await call('MULTI');
  await call('SUBSCRIBE news');
  send('EXEC');
  await scenario.advance(FAST_MS);
  await connect(scenario, 1).call('PUBLISH news 1', FAST_MS);
  expect(await next()).toEqual([['subscribe', 'news', 1]]);
  expect(await connect(scenario, 3).call('PUBLISH news 2')).toBe(1);
});

it('a node that subscribed while disconnected receives messages afterwards', async () => {
  const scenario = await open();
  scenario.isolate(3);
  await scenario.advance(10_000);
  await connect(scenario, 3).call('SUBSCRIBE news', FAST_MS);
  scenario.reconnect(3);
  const { heartbeats } = scenario.node(1).running!.raftStore!;
  await scenario.until('node 3 is back', () => heartbeats.isAlive(scenario.node(3).id));
  expect(await connect(scenario, 1).call('PUBLISH news 1')).toBe(1);
});

it('a restarted node learns which peers have subscribers', async () => {
  const scenario = await open();
  await connect(scenario, 1).call('SUBSCRIBE news');
  scenario.kill(2);
  await scenario.start(2);
  await scenario.advance(SETTLE_MS);
  freezeNode3(scenario);
  expect(await connect(scenario, 2).call('PUBLISH news 1', FAST_MS)).toBe(1);
});

describe('a subscriber that may have missed a message', () => {
  async function subscribe(scenario: Scenario, node: number, line = 'SUBSCRIBE news') {
    const subscriber = connect(scenario, node);
    await subscriber.call(line);
    return subscriber;
  }

  function cutLink(scenario: Scenario, a: number, b: number): void {
    scenario.cluster.network.cut(scenario.node(a).id, scenario.node(b).id);
    scenario.cluster.network.cut(scenario.node(b).id, scenario.node(a).id);
  }

  it('is closed before it gets a later message, unlike those of other nodes and channels', async () => {
    const scenario = await open();
    const [byName, byPattern, ...bystanders] = [
      await subscribe(scenario, 3),
      await subscribe(scenario, 3, 'PSUBSCRIBE n*'),
      await subscribe(scenario, 3, 'SUBSCRIBE weather'),
      await subscribe(scenario, 3, 'SSUBSCRIBE news'),
      await subscribe(scenario, 2),
    ];
    const publisher = connect(scenario, 1);
    scenario.isolate(3);
    await scenario.advance(1200);
    expect(await publisher.call('PUBLISH news 1')).toBe(1);
    scenario.reconnect(3);
    while (!byName.isClosed()) await publisher.call('PUBLISH news 2');
    await scenario.advance(SETTLE_MS);
    expect([byName.received, byPattern.received, byPattern.isClosed()]).toEqual([[], [], true]);
    expect(bystanders.map(({ isClosed }) => isClosed())).toEqual([false, false, false]);
  });

  it('is closed through a third node if the link stays broken, and its publisher crashes', async () => {
    const scenario = await open();
    const subscriber = await subscribe(scenario, 3, 'SUBSCRIBE __keyspace@0__:a');
    cutLink(scenario, 1, 3);
    await scenario.advance(SETTLE_MS);
    expect(subscriber.isClosed()).toBe(false);
    await connect(scenario, 1).call('SET a 1');
    await scenario.advance(300);
    scenario.kill(1);
    await scenario.until('it is closed', subscriber.isClosed, 1000);
  });

  it('is closed if more channels were missed than a notice holds', async () => {
    const scenario = await open();
    const subscriber = await subscribe(scenario, 3);
    cutLink(scenario, 1, 3);
    await scenario.advance(SETTLE_MS);
    const { send, received } = connect(scenario, 1);
    send(...Array.from({ length: 1100 }, (_, i) => `PUBLISH c${i} 1`), 'PUBLISH news 1');
    await scenario.until('all are published', () => received.length === 1101);
    await scenario.until('it is closed', subscriber.isClosed, 1000);
  });

  it('is closed if its announcement was lost while the publisher skipped its node', async () => {
    const scenario = await open();
    cutLink(scenario, 1, 3);
    const subscriber = connect(scenario, 3);
    subscriber.send('SUBSCRIBE news');
    expect(await connect(scenario, 1).call('PUBLISH news 1', FAST_MS)).toBe(0);
    await scenario.until('it is closed', subscriber.isClosed, SETTLE_MS);
  });

  it('is not closed by the crash and restart of another node, or of its own before it came', async () => {
    const scenario = await open();
    const subscriber = await subscribe(scenario, 2);
    scenario.kill(1);
    await scenario.advance(LINGER_MS);
    expect(await connect(scenario, 3).call('PUBLISH news 1')).toBe(1);
    await scenario.start(1);
    await scenario.advance(300);
    const newcomer = await subscribe(scenario, 1);
    await scenario.advance(SETTLE_MS);
    expect(await connect(scenario, 3).call('PUBLISH news 2')).toBe(2);
    expect([subscriber.isClosed(), newcomer.isClosed()]).toEqual([false, false]);
  });

  it('is not closed by a pause of all nodes', async () => {
    const scenario = await open();
    const subscriber = await subscribe(scenario, 2);
    for (const id of [1, 2, 3]) scenario.node(id).running!.process.pause();
    await scenario.advance(LINGER_MS);
    for (const id of [1, 2, 3]) scenario.node(id).running!.process.resume(true);
    await scenario.advance(SETTLE_MS);
    expect(await connect(scenario, 1).call('PUBLISH news 1')).toBe(1);
    expect(subscriber.isClosed()).toBe(false);
  });

  it('is closed once if all nodes are cut off at once, which then refuse publishers', async () => {
    const scenario = await open();
    const subscribeAll = async () => [
      await subscribe(scenario, 1),
      await subscribe(scenario, 2, 'PSUBSCRIBE *'),
      await subscribe(scenario, 3),
    ];
    const first = await subscribeAll();
    const tracking = await subscribe(scenario, 3, 'SUBSCRIBE __redis__:invalidate');
    for (const id of [1, 2, 3]) scenario.isolate(id);
    await scenario.until('all are closed', () => first.every(({ isClosed }) => isClosed()), 5000);
    const second = await subscribeAll();
    expect(await connect(scenario, 1).call('PUBLISH news 1')).toMatch(/^-CLUSTERDOWN/);
    await scenario.advance(LINGER_MS);
    for (const id of [1, 2, 3]) scenario.reconnect(id);
    await scenario.advance(LINGER_MS);
    expect(await connect(scenario, 1).call('PUBLISH news 2')).toBe(3);
    expect([...second, tracking].some(({ isClosed }) => isClosed())).toBe(false);
  });

  it('does not keep a last survivor from publishing if the others had no subscribers', async () => {
    const scenario = await open();
    for (const id of [2, 3]) scenario.kill(id);
    await scenario.advance(LINGER_MS);
    await subscribe(scenario, 1);
    expect(await connect(scenario, 1).call('PUBLISH news 1')).toBe(1);
  });
});
