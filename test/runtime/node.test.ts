import { copyFile, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { type RaftNodeOptions, startRaftNode } from '../../src/runtime/index.js';
import { releaseBasePort, reserveBasePort, waitFor } from '../integration/support.js';

const SLOW = { timeoutMs: 20_000 };
let dir: string;
let basePort: number;
const running: { stop(): Promise<void> }[] = [];

beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'rkv-runtime-'));
  basePort = await reserveBasePort();
});
afterEach(async () => {
  await Promise.all(running.splice(0).map((node) => node.stop()));
  releaseBasePort(basePort);
  await rm(dir, { recursive: true });
});

type Overrides = Partial<RaftNodeOptions<string, number>>;

/** Starts a node whose state is a list of strings. */
async function start(id: number, overrides: Overrides = {}) {
  let items: string[] = [];
  const node = await startRaftNode<string, number>({
    id,
    members: Object.fromEntries(
      [1, 2, 3].map((member) => [member, `127.0.0.1:${basePort + 10 + member}`]),
    ),
    storage: { dir: join(dir, `${id}`) },
    snapshotEntries: 5,
    retainedLogBytes: 0,
    stateMachine: {
      apply(item) {
        if (item === '') throw new RangeError('empty item');
        return items.push(item);
      },
      snapshot: () => Buffer.from(JSON.stringify(items)),
      restore(bytes) {
        items = JSON.parse(Buffer.from(bytes).toString());
      },
    },
    ...overrides,
  });
  running.push(node);
  return Object.assign(node, { items: () => node.read(() => [...items], SLOW) });
}

async function startGroup(overrides: Overrides = {}) {
  const nodes = await Promise.all([1, 2, 3].map((id) => start(id, overrides)));
  await Promise.all(nodes.map((node) => node.items()));
  const leaderId = nodes[0]!.status().leader!;
  const [follower, other] = nodes.filter((node) => node.status().id !== leaderId);
  return { nodes, leader: nodes[leaderId - 1]!, follower: follower!, other: other! };
}

const numbered = (count: number, width = 1) =>
  Array.from({ length: count }, (_, i) => `${i}`.padEnd(width));
const single = (): Overrides => ({ members: { 1: `127.0.0.1:${basePort + 11}` } });

it('applies concurrent commands from all nodes once, in one order', async () => {
  const { nodes, follower } = await startGroup({ storage: 'memory' });
  const commands = numbered(300);
  const positions = await Promise.all(commands.map((item, i) => nodes[i % 3]!.propose(item, SLOW)));
  await expect(follower.propose('', SLOW)).rejects.toThrow(new RangeError('empty item'));
  for (const node of nodes) {
    const items = await node.items();
    expect(items).toHaveLength(commands.length);
    expect(positions.map((position) => items[position - 1])).toEqual(commands);
  }
});

it('catches up from a multi-chunk snapshot, and survives a restart of every node', async () => {
  const { leader, follower } = await startGroup();
  await follower.stop();
  const commands = numbered(23, 100_000);
  for (const item of commands) await leader.propose(item, SLOW);
  const restarted = await start(follower.status().id);
  expect(await restarted.items()).toEqual(commands);
  expect(restarted.status().snapshotsInstalled).toBeGreaterThan(0);
  await restarted.propose('last', SLOW);
  await Promise.all(running.map((node) => node.stop()));
  for (const node of (await startGroup()).nodes)
    expect(await node.items()).toEqual([...commands, 'last']);
});

it('recovers from a crash between saving a received snapshot and resetting the log', async () => {
  const { leader, follower } = await startGroup();
  const { id } = follower.status();
  await follower.stop();
  for (const item of numbered(12)) await leader.propose(item, SLOW);
  const source = join(dir, `${leader.status().id}`, 'snapshot');
  await waitFor('a snapshot', () =>
    copyFile(source, join(dir, `${id}`, 'snapshot')).then(() => true),
  );
  expect(await (await start(id)).items()).toEqual(numbered(12));
});

it('serves neither reads nor writes without a quorum', async () => {
  const { leader, follower, other } = await startGroup({ storage: 'memory' });
  await Promise.all([follower.stop(), other.stop()]);
  await expect(leader.propose('a', { timeoutMs: 100 })).rejects.toMatchObject({
    code: expect.stringMatching(/OUTCOME_UNKNOWN|NO_LEADER/),
  });
  await expect(leader.read(() => 1, { timeoutMs: 100 })).rejects.toMatchObject({
    code: 'NO_LEADER',
  });
  await expect(follower.propose('a')).rejects.toMatchObject({ code: 'CANCELLED' });
});

it('does not let a majority that lost its storage form a new group', async () => {
  const { follower, other } = await startGroup({ storage: 'memory' });
  await Promise.all([follower.stop(), other.stop()]);
  const wiped = await Promise.all(
    [follower, other].map((node) => start(node.status().id, { storage: 'memory' })),
  );
  for (const node of wiped) expect(await node.failed).toMatchObject({ code: 'WRONG_IDENTITY' });
});

it.each([
  ['a corrupt snapshot', () => writeFile(join(dir, '1/snapshot'), Buffer.alloc(64, 1))],
  ['a missing snapshot', () => rm(join(dir, '1/snapshot'))],
  ['a missing log', () => rm(join(dir, '1/wal'), { recursive: true })],
])('refuses to start with %s', async (_name, corrupt) => {
  const node = await start(1, single());
  for (const item of numbered(60)) await node.propose(item, SLOW);
  await node.stop();
  await corrupt();
  await expect(start(1, single())).rejects.toMatchObject({ code: 'CORRUPT' });
});

it.each(['wal', 'snapshot', 'node.json'])(
  'stops if its %s is deleted while it runs',
  async (name) => {
    const node = await start(1, single());
    for (const item of numbered(6)) await node.propose(item, SLOW);
    await waitFor('the file', () => rm(join(dir, '1', name), { recursive: true }).then(() => true));
    expect(await node.failed).toMatchObject({
      code: 'STORAGE_FAILED',
      message: expect.stringContaining(join(dir, '1', name)),
    });
    await expect(node.propose('after')).rejects.toMatchObject({ code: 'CANCELLED' });
  },
);

it('listens beyond loopback only with insecureListen', async () => {
  const open = `0.0.0.0:${basePort + 11}`;
  for (const overrides of [{ ...single(), listen: open }, { members: { 1: open } }])
    await expect(start(1, overrides)).rejects.toThrow('set insecureListen: true');
  const node = await start(1, { ...single(), listen: open, insecureListen: true });
  expect(await node.items()).toEqual([]);
});

it('rejects invalid options, invalid commands and a changed membership', async () => {
  await expect(start(4)).rejects.toMatchObject({ code: 'USAGE' });
  const node = await start(1, single());
  await expect(node.propose('x'.repeat(9 << 20))).rejects.toMatchObject({ code: 'LIMIT' });
  await expect(node.propose((() => 1) as never)).rejects.toMatchObject({ code: 'USAGE' });
  expect(await node.items()).toEqual([]);
  await node.stop();
  await expect(start(1)).rejects.toMatchObject({ code: 'WRONG_IDENTITY' });
});

const nest = (depth: number, wrap = (a: unknown): unknown => ({ a })): unknown =>
  Array.from({ length: depth }).reduce(wrap, 1);
const selfCaused = new Error('loop');
selfCaused.cause = selfCaused;
const { WebAssembly } = globalThis as unknown as {
  WebAssembly: { Module: new (bytes: Uint8Array) => unknown };
};
const UNSUPPORTED_VALUES: Record<string, unknown> = {
  'objects that overflow the stack': nest(2200),
  'deep objects': nest(129),
  'deep arrays': nest(129, (a) => [a]),
  'deep map keys': nest(129, (a) => new Map([[a, 1]])),
  'deep map values': nest(129, (a) => new Map([[1, a]])),
  'deep sets': nest(129, (a) => new Set([a])),
  'deep causes': nest(129, (cause) => new Error('deep', { cause })),
  'an error that is its own cause': selfCaused,
  'a WebAssembly module': new WebAssembly.Module(Uint8Array.of(0, 97, 115, 109, 1, 0, 0, 0)),
  'a getter that throws a function': {
    get a() {
      throw () => 1;
    },
  },
};

it('survives commands and results that cannot be deserialized', async () => {
  const apply = (command: unknown) =>
    typeof command === 'string' ? UNSUPPORTED_VALUES[command] : command;
  const { leader, follower } = await startGroup({
    storage: 'memory',
    stateMachine: { apply: apply as never, snapshot: () => Buffer.alloc(0), restore() {} },
  });
  const cyclic = { bytes: Buffer.from('x'), self: {} };
  cyclic.self = cyclic;
  for (const node of [leader, follower]) {
    for (const [name, value] of Object.entries(UNSUPPORTED_VALUES)) {
      await expect(node.propose(value as never), name).rejects.toMatchObject({ code: 'USAGE' });
      await expect(node.propose(name, SLOW), name).rejects.toThrow('the command was applied');
    }
    for (const value of [nest(128), cyclic])
      expect(await node.propose(value as never, SLOW)).toEqual(value);
  }
});
