import { expect, it } from 'vitest';
import {
  displayName,
  type IndexReport,
  indexReporter,
  indexStatuses,
} from '../../../src/cluster/status/indexes.js';
import type { Clock } from '../../../src/common/clock.js';
import type { RaftStore } from '../../../src/raftstore/raft-store.js';
import type { IndexDefinition } from '../../../src/storage/store/index/types.js';

const definition = (name: string, id = 7) => ({ id, name }) as IndexDefinition;

const copy = (shard: number, overrides: Partial<IndexReport> = {}): IndexReport => ({
  id: 7,
  shard,
  isLeader: false,
  documents: 10,
  failures: 1,
  postings: 50,
  bytes: 1000,
  buckets: 128,
  readyBuckets: 128,
  pendingKeys: 2,
  ...overrides,
});

/** The status of index 7 on shards 1 and 2. Each argument is the report of a node, from node 1 on. */
function statusOf(...nodes: (IndexReport[] | null)[]) {
  const reports = new Map(
    nodes.map((copies, i) => [
      i + 1,
      copies ? { indexes: { copies, hasRecentRepair: false, isBackfillPaused: false } } : {},
    ]),
  );
  return indexStatuses([definition('orders')], [{ id: 1 }, { id: 2 }], reports)[0];
}

it("counts each shard once, with its leader's figures", () => {
  const leading = copy(1, { isLeader: true, documents: 12 });
  const ignored = [copy(9), copy(1, { id: 8, documents: 99 })];
  expect(statusOf([leading, copy(2)], [copy(1), copy(2), ...ignored], null)).toEqual({
    id: 7,
    name: 'orders',
    state: 'ready',
    progress: 1,
    fillingNodes: [],
    documents: 22,
    failures: 2,
    bytes: 2000,
    pendingKeys: 4,
  });
});

it('is ready once every shard has a full copy, and names the nodes that still fill', () => {
  const filling = copy(1, { isLeader: true, readyBuckets: 64, documents: 5 });
  expect(statusOf([filling, copy(2)], [copy(1, { readyBuckets: 0 }), copy(2)])).toMatchObject({
    state: 'filling',
    progress: 0.75,
    fillingNodes: [1, 2],
  });
  expect(statusOf([filling, copy(2)], [copy(1), copy(2)])).toMatchObject({
    state: 'ready',
    fillingNodes: [1],
    documents: 20,
  });
});

it('does not call an index ready while a shard has not reported', () => {
  expect(statusOf([copy(1)], null)).toMatchObject({ state: 'unknown', documents: 10 });
  expect(statusOf(null)).toMatchObject({ state: 'unknown', progress: 0 });
});

it('gives different names different, printable forms', () => {
  const names = ['caf\xc3\xa9', 'caf\xe9', 'caf\\xe9', '\x1b[2J'];
  expect(names.map((name) => displayName(definition(name)))).toEqual([
    'café',
    'caf\\xe9',
    'caf\\x5cxe9',
    '\\x1b[2J',
  ]);
});

/** A node with one replica, whose copy of index 7 has `readyBuckets`. */
function localNode(readyBuckets: number) {
  const clock = { now: 0, monotonic: () => clock.now };
  const replicas = new Map([[1, { group: 1, stateMachine: {} }]]);
  const indexes = {
    definitions: new Map([[7, definition('orders')]]),
    stats: () => copy(1, { readyBuckets }),
    repairs: 0,
    isWaitingForSpace: false,
  };
  const report = indexReporter(
    clock as unknown as Clock,
    { replicas } as unknown as RaftStore,
    indexes,
  );
  return { clock, indexes, report };
}

it('reports a repair for an hour', () => {
  const { clock, indexes, report } = localNode(128);
  expect(report()?.hasRecentRepair).toBe(false);
  indexes.repairs++;
  expect(report()?.hasRecentRepair).toBe(true);
  clock.now += 59 * 60_000;
  expect(report()?.hasRecentRepair).toBe(true);
  clock.now += 60_000;
  expect(report()?.hasRecentRepair).toBe(false);
});

it.each([
  [127, true],
  [128, false],
])('reports a lack of space with %i ready buckets: %s', (readyBuckets, isPaused) => {
  const { indexes, report } = localNode(readyBuckets);
  expect(report()?.isBackfillPaused).toBe(false);
  indexes.isWaitingForSpace = true;
  expect(report()?.isBackfillPaused).toBe(isPaused);
});
