/** The points that the history of a key names, compared with backups from just before each change. */
import { expect, it, vi } from 'vitest';
import { TYPE_NAMES } from '../../../src/kv/handler/txn.js';
import { findPoint } from '../../../src/tools/archive/find-point.js';
import { findKeyHistory } from '../../../src/tools/archive/key-history.js';
import { formatPointId } from '../../../src/tools/archive/point-id.js';
import { ArchiveClient } from '../archive/client.js';
import { ArchiveHarness } from '../archive/harness.js';
import { ReplayModel } from '../archive/model.js';
import { settle } from '../recovery/harness.js';
import { buildExec } from '../workload/operation.js';
import { command } from './client.js';
import { SCENARIO_TIMEOUT_MS } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

const BINARY = 'k:\xff\x00';
const LONG = Array.from({ length: 150 }, (_, i) => String(i).padEnd(200, '.')).join(' ');

/** Each step's commands form a transaction. It changes the listed keys, and leaves them with these types. */
const STEPS: [commands: string[], changes: Record<string, string>][] = [
  [['set k:string one'], { 'k:string': 'string' }],
  [['append k:string two'], { 'k:string': 'string' }],
  [[`set ${BINARY} 1`], { [BINARY]: 'string' }],
  [['hset k:hash f 1 g 2'], { 'k:hash': 'hash' }],
  [['hdel k:hash f'], { 'k:hash': 'hash' }],
  [['rpush k:list 1'], { 'k:list': 'list' }],
  [[`rpush k:list ${LONG}`], { 'k:list': 'list' }],
  [['sadd k:set 1', 'zadd k:zset 1 m'], { 'k:set': 'set', 'k:zset': 'zset' }],
  [['xadd k:stream * f 1'], { 'k:stream': 'stream' }],
  [['json.set k:json $ {"n":1}'], { 'k:json': 'ReJSON-RL' }],
  [['json.numincrby k:json $.n 1'], { 'k:json': 'ReJSON-RL' }],
  [['set k:{a} 1', 'set k:{b} 1'], { 'k:{a}': 'string', 'k:{b}': 'string' }],
  [['incr k:{a}', 'del k:{b}'], { 'k:{a}': 'string', 'k:{b}': 'none' }],
  [['rename k:hash k:{b}'], { 'k:hash': 'none', 'k:{b}': 'hash' }],
  [['rename k:{b} k:{b}new'], { 'k:{b}': 'none', 'k:{b}new': 'hash' }],
  [['pexpire k:set 4000'], { 'k:set': 'set' }],
  // Waits for the expiry.
  [[], { 'k:set': 'none' }],
  [['flushall'], { '': 'flush' }],
];

it.each([1, 4])('each point has the value before its change, with %d shards', async (shards) => {
  const options = { shortCommandSteps: 3000, chunkEdits: 16 };
  const h = await ArchiveHarness.open(shards, { options }, { fullEveryMs: 8000 });
  const s = h.scenario;
  await h.closeBank();
  const client = new ArchiveClient(s.cluster);
  const expected: { key: string; type: string; state: ReplayModel }[] = [];
  for (const [lines, changes] of STEPS) {
    const opened = await settle(s, client.archive.openBackup(10_000));
    const state = (await settle(s, ReplayModel.read(client, opened!)))!;
    for (const [key, type] of Object.entries(changes)) expected.unshift({ key, type, state });
    const commands = lines.map((line) => command(...(line.split(' ') as [string])));
    if (commands.length === 0) await s.advance(5000);
    else await s.execute(commands.length > 1 ? buildExec(commands) : commands[0]!);
    await h.nextPoint();
  }

  const keys = [...new Set(expected.map(({ key }) => key))];
  const valuesAt = new Map<string, Map<string, unknown>>();
  await h.archiver.stop();
  const chains = (await h.archive.chainNumbers()).length;
  expect(chains).toBeGreaterThan(1);
  await h.replayAll((model, id) => valuesAt.set(id, new Map(keys.map((k) => [k, model.get(k)]))));

  const query = { database: null, limit: 100, maxSegments: 1000 };
  const all = await findKeyHistory(h.archive, { ...query, name: 'k:', isPrefix: true });
  expect(all).toMatchObject({ gaps: [], damage: [], stoppedBy: null });
  expect(all.changes).toHaveLength(expected.length);
  for (const key of keys.filter((key) => key !== '')) {
    const { changes } = await findKeyHistory(h.archive, { ...query, name: key, isPrefix: false });
    const own = expected.filter((each) => each.key === key || each.type === 'flush');
    const types = changes.map((it) => (it.kind === 'flush' ? 'flush' : TYPE_NAMES[it.type]));
    expect(types, key).toEqual(own.map(({ type }) => type));
    for (const [i, { before }] of changes.entries()) {
      await findPoint(h.archive, { kind: 'id', ...before! });
      const restored = valuesAt.get(formatPointId(before!))!.get(key);
      expect(restored, `${key} before change ${i}`).toEqual(own[i]!.state.get(key));
    }
  }
});
