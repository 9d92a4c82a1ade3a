/** Backups and restores under load, crashes and resharding. */

import { setImmediate } from 'node:timers/promises';
import { expect, it, vi } from 'vitest';
import type { OpenedBackup } from '../../../src/api/backup.js';
import { writeBackup } from '../../../src/cluster/backup/backup-stream.js';
import type { StateMachine } from '../../../src/kv/state-machine.js';
import { decodeChunk } from '../../../src/rpc/codec/backup-chunk.js';
import type { Admin } from '../../../src/server/admin.js';
import { META_GROUP } from '../../../src/shard/ids.js';
import { requestMerge } from '../jobs.js';
import { buildExec } from '../workload/operation.js';
import { command } from './client.js';
import { SCENARIO_TIMEOUT_MS, Scenario } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

/** In shards 1 to 4. */
const KEYS = ['b', 'c', 'd', 'a'];
const INCR_ALL = buildExec(KEYS.map((key) => command('incr', key)));
const TIMEOUT_MS = 18_000;
const RESTORE = { backupId: 'ab', revision: 2 ** 52, wallOffsetMs: 0 };

/** Node 2 leads shard 1, and node 3 the others. */
async function open(): Promise<Scenario> {
  const scenario = await Scenario.open({ options: { shards: 4, balanceMs: 0, pageBytes: 32 } });
  for (const shard of [1, 2, 3, 4])
    await call(scenario, (admin) => admin.transferLeader(shard, shard === 1 ? 2 : 3, TIMEOUT_MS));
  await scenario.execute(INCR_ALL);
  await scenario.converge();
  return scenario;
}

/** Starts an admin call. `result` runs the simulation until it ends. */
function start<T>(scenario: Scenario, run: (admin: Admin) => Promise<T>, node = 1) {
  const { process, grpc } = scenario.node(node).running!;
  let promise: Promise<T>;
  const pending = {
    isDone: false,
    result: () => scenario.until('the call ends', () => pending.isDone).then(() => promise),
  };
  process.receive('request', () => {
    promise = run(grpc!.admin);
    void Promise.allSettled([promise]).then(() => Object.assign(pending, { isDone: true }));
  });
  return pending;
}

const call = <T>(scenario: Scenario, run: (admin: Admin) => Promise<T>, node = 1): Promise<T> =>
  start(scenario, run, node).result();

const openBackup = ({ backup }: Admin) => backup.open(TIMEOUT_MS);

async function readChunks(scenario: Scenario, { manifest: { id }, nodes }: OpenedBackup) {
  const chunks: Uint8Array[] = [];
  for (const node of nodes) {
    for (let index = 0; ; index++) {
      const read = ({ backup }: Admin) => backup.read({ id, node, index });
      const chunk = await call(scenario, read, 2);
      expect(await call(scenario, read, 3), 'a retry through another node').toEqual(chunk);
      if (chunk === null) break;
      chunks.push(chunk);
    }
  }
  return chunks;
}

async function readValues(scenario: Scenario, backup: OpenedBackup): Promise<string> {
  const keys = (await readChunks(scenario, backup)).flatMap((chunk) => decodeChunk(chunk).keys);
  return KEYS.map((name) => keys.find(({ key }) => key === name)?.value).join();
}

const leadersWithIntents = ({ cluster }: Scenario) =>
  cluster.nodes
    .flatMap(({ running }) => [...(running?.raftStore?.replicas.values() ?? [])])
    .filter(({ isLeader, stateMachine }) => isLeader && stateMachine!.locks.hasWriter);

it('captures whole transactions while they run without a break, and fails none', async () => {
  const scenario = await open();
  scenario.slowDisk(3);
  const send = (client: number) => scenario.send(INCR_ALL, scenario.node(1 + client));
  const load = [0, 1, 2].map(send);
  const runLoad = async () => {
    await scenario.advance(2);
    for (const [client, { reply }] of load.entries()) {
      expect(reply).not.toBeInstanceOf(Error);
      if (reply !== undefined) load[client] = send(client);
    }
  };
  for (let round = 0; round < 5; round++) {
    for (let i = 0; i < 40 + round; i++) await runLoad();
    const backup = start(scenario, ({ backup }) => backup.open(1000));
    while (!backup.isDone) await runLoad();
    expect(await readValues(scenario, await backup.result())).toMatch(/^(\d+),\1,\1,\1$/);
  }
});

it('includes all of a transaction whose coordinator died after the commit', async () => {
  const scenario = await open();
  // A backup that had to wait for an election would start after the transaction's recovery.
  await scenario.makeLeader(2, [META_GROUP]);
  scenario.send(INCR_ALL, scenario.node(1));
  await scenario.until('it commits', () => leadersWithIntents(scenario).length === KEYS.length);
  // Only node 2 learns the outcome, so the transaction stays half applied until its lease ends.
  const { handler } = scenario.node(3).running!.transport!.options;
  const dropCalls = vi.spyOn(handler, 'onCall').mockImplementation(() => undefined);
  await scenario.until('shard 1 applies it', () => leadersWithIntents(scenario).length === 3);
  scenario.kill(1);
  await scenario.advance(50);
  dropCalls.mockRestore();
  expect(leadersWithIntents(scenario)).toHaveLength(3);
  expect(await readValues(scenario, await call(scenario, openBackup, 2))).toBe('2,2,2,2');
});

it.each(['expires', 'is lost with the leadership'])(
  'does not capture a write without an earlier one if the pause %s',
  async (fault) => {
    const scenario = await open();
    // Node 3 receives the first request of the backup late.
    const { handler } = scenario.node(3).running!.transport!.options;
    const { onCall } = handler;
    let deliver: (() => void) | undefined;
    Object.assign(handler, {
      onCall(...args: Parameters<typeof onCall>) {
        if (deliver === undefined && args.some((arg) => String(arg).includes('"capture"')))
          deliver = () => onCall.apply(handler, args);
        else onCall.apply(handler, args);
      },
    });
    const backup = start(scenario, openBackup);
    await scenario.advance(100);
    if (fault !== 'expires')
      await call(scenario, (admin) => admin.transferLeader(1, 1, TIMEOUT_MS));
    await scenario.set('b', 'first');
    await scenario.set('a', 'second');
    scenario.node(3).running!.process.receive('request', deliver!);
    expect(await readValues(scenario, await backup.result())).toBe('first,1,1,second');
  },
);

it('resumes writes in order within a second if the coordinating node dies', async () => {
  const scenario = await open();
  scenario.slowDisk(3);
  start(scenario, openBackup);
  await scenario.advance(15);
  scenario.kill(1);
  const writes = ['x', 'y'].map((text) => scenario.send(command('append', 'b', text)));
  await scenario.advance(300);
  expect(writes[0]?.reply).toBeUndefined();
  expect(await scenario.get('b')).toBe('1');
  await scenario.until('writes resume', () => writes[1]?.reply !== undefined, 650);
  expect(await scenario.get('b')).toBe('1xy');
});

it('keeps its view across a merge and FLUSHALL, until it is left unread', async () => {
  const scenario = await open();
  const backup = await call(scenario, openBackup);
  requestMerge(scenario.cluster, 1, 2);
  while (scenario.leader(2) !== null) {
    const during = await call(scenario, openBackup);
    expect(await readValues(scenario, during)).toBe('1,1,1,1');
    await call(scenario, async (admin) => admin.backup.release(during.manifest.id));
  }
  await scenario.execute(command('flushall'));
  await scenario.advance(3000);
  expect(await readValues(scenario, backup)).toBe('1,1,1,1');
  await scenario.advance(61_000);
  await expect(readValues(scenario, backup)).rejects.toMatchObject({ code: 'EXPIRED' });
});

/** Returns the writes of a backup. `whileStalled` runs before the first one is accepted. */
async function stream(scenario: Scenario, whileStalled = async () => {}): Promise<Buffer[]> {
  const writes: Buffer[] = [];
  let resume = () => {};
  const write = async (bytes: Buffer) => {
    if (writes.push(bytes) === 1)
      await new Promise<void>((resolve) => {
        resume = resolve;
      });
  };
  const { clock } = scenario.node(1).running!.grpc!;
  const backup = start(scenario, ({ backup }) =>
    writeBackup(backup, clock, write, { timeoutMs: TIMEOUT_MS }),
  );
  const runUntil = async (isDone: () => boolean) => {
    // Compression runs outside the simulation.
    while (!isDone() && !backup.isDone) await scenario.advance(5).then(() => setImmediate());
  };
  await runUntil(() => writes.length > 0);
  await whileStalled();
  resume();
  await runUntil(() => false);
  await backup.result();
  return writes;
}

it('writes the same chunks with other leaders, and for a reader that stalls for ten minutes', async () => {
  const scenario = await open();
  await scenario.execute(command('mset', ...Array.from({ length: 40 }, (_, i) => `key${i}`)));
  const first = await stream(scenario);
  await call(scenario, (admin) => admin.transferLeader(3, 1, TIMEOUT_MS));
  const second = await stream(scenario, async () => {
    for (let minute = 0; minute < 10; minute++) {
      await scenario.execute(INCR_ALL);
      await scenario.advance(61_000);
    }
  });
  // The manifest and the checksum differ.
  expect(second.slice(1, -1)).toEqual(first.slice(1, -1));
  expect(await scenario.get('a')).toBe('11');
});

it.each([{ streamId: 'second' }, {}])(
  'discards what a stream has loaded when %o follows it',
  async (next) => {
    const scenario = await open();
    const good = await readChunks(scenario, await call(scenario, openBackup));
    await scenario.execute(INCR_ALL);
    const damaged = await readChunks(scenario, await call(scenario, openBackup));
    await scenario.execute(command('flushall'));
    await call(scenario, async ({ restore }) => {
      const finish = (id: number) => restore.finish(id, async () => undefined, TIMEOUT_MS);
      const first = await restore.start({ ...RESTORE, streamId: 'first' }, TIMEOUT_MS);
      for (const chunk of damaged) await restore.load(first.id, chunk, TIMEOUT_MS);
      const { id } = await restore.start({ ...RESTORE, ...next }, TIMEOUT_MS);
      await expect(finish(first.id)).rejects.toThrow('replaced');
      for (const chunk of good) await restore.load(id, chunk, TIMEOUT_MS);
      expect(await restore.start({ ...RESTORE, ...next }, TIMEOUT_MS)).toMatchObject({ id });
      await finish(id);
    });
    expect(await scenario.execute(command('mget', ...KEYS))).toBe('1,1,1,1');
  },
);

it('keeps an unfinished restore closed across a merge and a power cut, and resumes it', async () => {
  const scenario = await open();
  const chunks = await readChunks(scenario, await call(scenario, openBackup));
  await scenario.execute(command('flushall'));
  const load = (count: number) =>
    call(scenario, async ({ restore }) => {
      const { id } = await restore.start(RESTORE, TIMEOUT_MS);
      for (const chunk of chunks.slice(0, count)) await restore.load(id, chunk, TIMEOUT_MS);
      return id;
    });
  await load(2);
  requestMerge(scenario.cluster, 1, 2);
  await scenario.until('the shards merge', () => scenario.leader(2) === null);
  for (const id of [1, 2, 3]) scenario.cutPower(id);
  await scenario.start(1, 2, 3);
  for (const request of [INCR_ALL, command('mget', ...KEYS), command('incr', 'c')])
    await expect(scenario.execute(request)).rejects.toThrow('until a backup is fully restored');
  await expect(call(scenario, openBackup)).rejects.toMatchObject({ code: 'CONFLICT' });
  const id = await load(chunks.length);
  await call(scenario, ({ restore }) => restore.finish(id, async () => undefined, TIMEOUT_MS));
  expect(await scenario.execute(INCR_ALL)).toBe('2,2,2,2');
  await scenario.converge();
});

it('restores trees as they were at the backup, although their pages were collected since', async () => {
  const scenario = await open();
  const items = Array.from({ length: 120 }, (_, i) => `item${i}`.padEnd(i % 10 ? 20 : 300, '.'));
  await scenario.execute(command('rpush', 'list', ...items));
  await scenario.execute(command('zadd', 'zset', ...items.flatMap((item, i) => [`${i}`, item])));
  await scenario.execute(command('hset', 'hash', ...items));
  await scenario.execute(command('setrange', 'bitmap', '100000000', 'far'));
  for (const item of items.slice(0, 30))
    await scenario.execute(command('xadd', 'stream', '1-*', 'f', item));
  await scenario.advance(3000);
  // The backup must combine stored and unflushed pages.
  await scenario.execute(command('ltrim', 'list', '30', '-30'));
  await scenario.execute(command('setrange', 'bitmap', '1023', 'near'));
  const readAll = buildExec([
    command('lrange', 'list', '0', '-1'),
    command('zrange', 'zset', '0', '-1'),
    command('hvals', 'hash'),
    command('xrange', 'stream', '-', '+'),
    command('getrange', 'bitmap', '1020', '1030'),
    command('getrange', 'bitmap', '-5', '-1'),
    command('strlen', 'bitmap'),
  ]);
  const expected = await scenario.execute(readAll);
  const backup = await call(scenario, openBackup);
  await scenario.execute(command('flushall'));
  await scenario.advance(5000);
  const chunks = await readChunks(scenario, backup);
  await call(scenario, async ({ restore }) => {
    const { id } = await restore.start(RESTORE, TIMEOUT_MS);
    // A restore that is resumed loads chunks again.
    for (const chunk of [...chunks, ...chunks]) await restore.load(id, chunk, TIMEOUT_MS);
    await restore.finish(id, async () => undefined, TIMEOUT_MS);
  });
  for (const id of [1, 2, 3]) scenario.cutPower(id);
  await scenario.start(1, 2, 3);
  expect(await scenario.execute(readAll)).toBe(expected);
  await scenario.until('the stores are clean', () =>
    scenario.cluster.nodes.every((node) => {
      const { problem, collections } = node.auditStore();
      return problem === null && collections === 5;
    }),
  );
});

it('gives up a restore if a client writes between the check and the start', async () => {
  const scenario = await open();
  await scenario.execute(command('flushall'));
  for (const id of [1, 2, 3]) scenario.slowDisk(id);
  const write = scenario.send(command('set', 'b', 'mine'));
  const begin = ({ restore }: Admin) => restore.start(RESTORE, TIMEOUT_MS);
  await expect(call(scenario, begin)).rejects.toThrow('a client has just written');
  expect(await scenario.awaitReply(write)).toBe('OK');
  expect(await scenario.execute(command('mget', ...KEYS))).toBe('mine,,,');
});

it('waits for a long command that is half applied, but not for one that is staging', async () => {
  const options = {
    shards: 1,
    balanceMs: 0,
    pageBytes: 32,
    shortCommandSteps: 3000,
    chunkEdits: 1,
  };
  const scenario = await Scenario.open({ options });
  for (const { id } of scenario.cluster.nodes) scenario.slowDisk(id);
  const items = Array.from({ length: 150 }, (_, i) => String(i).padEnd(200));
  const push = scenario.send(command('rpush', 'list', ...items));
  const someShard = (test: (machine: StateMachine) => boolean) => () =>
    scenario.cluster.nodes
      .flatMap(({ running }) => [...running!.raftStore!.replicas.values()])
      .some(({ isLeader, stateMachine }) => isLeader && test(stateMachine!));
  const countElements = async (backup: OpenedBackup): Promise<number> =>
    (await readChunks(scenario, backup))
      .flatMap((chunk) => decodeChunk(chunk).keys)
      .reduce((sum, { key, elements }) => sum + (key === 'list' ? elements.length : 0), 0);

  await scenario.until(
    'a chunk is staged',
    someShard(({ locks }) => locks.chunks.size > 0),
  );
  const before = await call(scenario, openBackup);
  await scenario.until(
    'a chunk is applied',
    someShard(({ state }) => state.counts(0).keys > 0),
  );
  expect(push.reply).toBeUndefined();
  const during = await call(scenario, openBackup);
  for (const { disk } of scenario.cluster.nodes)
    Object.assign(disk.faults, { minLatencyMs: 0, maxLatencyMs: 1 });
  expect([await countElements(before), await countElements(during)]).toEqual([0, 150]);
});
