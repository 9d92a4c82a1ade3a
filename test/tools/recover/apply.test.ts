/** Plans and applies recovery on data directories built offline. */

import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { SEARCH_CLUSTER_VERSION } from '../../../src/api/cluster-versions.js';
import { openDataDir } from '../../../src/cluster/membership/data-dir.js';
import {
  createInitialGroups,
  initialMetadata,
} from '../../../src/cluster/membership/initial-groups.js';
import type { MetaCommand } from '../../../src/cluster/metadata/commands.js';
import { encodeMetaCommand, MetadataState } from '../../../src/cluster/metadata/metadata-state.js';
import type { EpochMs } from '../../../src/common/time.js';
import { defaultOptions, immutableOptions } from '../../../src/config/options.js';
import { encodeEntry } from '../../../src/kv/entry/codec.js';
import { ENTRY_VERSION, type EntryPayload } from '../../../src/kv/entry/types.js';
import { initialGroups } from '../../../src/shard/bootstrap.js';
import { groupId, logIndex, META_GROUP, nodeId, revision } from '../../../src/shard/ids.js';
import { keyBucket } from '../../../src/shard/slot.js';
import { applyPlan } from '../../../src/tools/recover/apply.js';
import { planRecovery } from '../../../src/tools/recover/plan.js';
import { readPlan, writePlan } from '../../../src/tools/recover/plan-file.js';
import { Replay } from '../../../src/tools/recover/replay.js';
import { type Survivor, withSurvivors } from '../../../src/tools/recover/survivor.js';

let root: string;
beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'rkv-recover-'));
});
afterEach(() => rm(root, { recursive: true, force: true }));

const nodeDir = (node: number): string => join(root, `${node}`);

const withNode = <T>(node: number, use: (survivor: Survivor) => Promise<T>): Promise<T> =>
  withSurvivors([nodeDir(node)], ([survivor]) => use(survivor!));

/** Creates the surviving nodes' directories as bootstrap would leave them. */
async function bootstrap(
  survivors: readonly number[],
  nodes: number,
  finishes = true,
): Promise<void> {
  const ids = Array.from({ length: nodes }, (_, i) => nodeId(i + 1));
  const plans = initialGroups(ids, nodes, 3);
  const peers = new Map(ids.map((id) => [id, `127.0.0.1:${id}`]));
  for (const node of survivors) {
    const dir = nodeDir(node);
    const fingerprint = immutableOptions(defaultOptions({ shards: nodes }));
    const opened = await openDataDir({
      dir,
      nodeId: nodeId(node),
      clusterId: 'c',
      immutableOptions: fingerprint,
    });
    if (finishes) await opened.update({ bootstrapped: true });
    await opened.release();
    await withNode(node, async ({ log, state, writes }) => {
      const meta = new MetadataState(initialMetadata('test', peers, plans, 3));
      vi.spyOn(state, 'flush').mockImplementationOnce(writes.commit);
      await createInitialGroups(nodeId(node), plans, meta, log, state);
    });
  }
}

/** Records that `node` has seen a later boot of `other`. */
async function recordRestart(node: number, other: number): Promise<void> {
  const fingerprint = immutableOptions(defaultOptions({ shards: 3 }));
  const request = {
    dir: nodeDir(node),
    nodeId: nodeId(node),
    clusterId: 'c',
    immutableOptions: fingerprint,
  };
  const opened = await openDataDir(request);
  const boot = { count: 2, bootId: 'its second start', diskId: 'its disk' };
  await opened.recordPeerBoot(nodeId(other), boot);
  await opened.release();
}

/** Appends an entry to one node's log, without committing it. */
const append = (node: number, id: number, payload: EntryPayload | Buffer): Promise<void> =>
  withNode(node, ({ log }) => {
    const { group, replica, last } = log.restored.groups.get(groupId(id))!;
    const { index, term } = last;
    const bytes = Buffer.isBuffer(payload) ? payload : encodeEntry(payload);
    const entry = { index: logIndex(index + 1), term, kind: 'normal', bytes } as const;
    return new Promise((resolve) =>
      log.write([{ kind: 'append', group, replica, entries: [entry] }], true, resolve),
    );
  });

const command = (metaCommand: MetaCommand): EntryPayload => ({
  kind: 'meta',
  timestamp: 0 as EpochMs,
  commands: [encodeMetaCommand(metaCommand)],
});

const metadataOf = (node: number) =>
  withNode(node, async (survivor) => {
    const replay = new Replay(survivor, [survivor], []);
    await replay.run();
    return replay.metadata;
  });

it('ignores the listeners that a container image sets in the environment', async () => {
  await bootstrap([1], 3);
  // A node refuses this address without the flags for TLS and for its advertised address.
  vi.stubEnv('RKV_LISTEN_GRPC', '0.0.0.0:7410');
  onTestFinished(() => void vi.unstubAllEnvs());
  const plan = await planRecovery([nodeDir(1)]);
  await applyPlan(plan);
  expect(plan.lost.map(({ node }) => node)).toEqual([2, 3]);
});

it('reads a plan as an editor saves it, and names what an edit has broken', async () => {
  await bootstrap([1], 3);
  const plan = await planRecovery([nodeDir(1)]);
  const file = join(root, 'plan.json');
  await writePlan(file, plan);
  expect(await readPlan(file)).toEqual(plan);
  const json = JSON.stringify(plan, null, 1);
  const read = (text: string) => writeFile(file, text).then(() => readPlan(file));
  expect(await read(`\ufeff${json.replaceAll('\n', '\r\n')}`)).toEqual(plan);
  for (const [text, cause] of [
    ['', 'it is empty'],
    [`${json},`, 'JSON'],
    [json.replace('"fate": "', '"fate": " '), 'meta/fate has an invalid value'],
    [json.replace(/"term": (\d+)/, '"term": "$1"'), 'next/term has an invalid value'],
    [json.replace('"diskId"', '"disk"'), 'survivors/0/diskId is missing'],
  ] as const)
    await expect(read(text)).rejects.toThrow(cause);
});

it('is idempotent, and rejects a plan if a node has restarted or the data has changed', async () => {
  await bootstrap([1], 3);
  const early = await planRecovery([nodeDir(1)]);
  await recordRestart(1, 2);
  await expect(applyPlan(early)).rejects.toThrow('node 2 has been up');
  const later = await planRecovery([nodeDir(1)]);
  await append(1, 1, { kind: 'time', timestamp: 1 as EpochMs });
  await expect(applyPlan(later)).rejects.toThrow('the data has changed');
  expect((await metadataOf(1)).removedNodes).toEqual([]);

  const plan = await planRecovery([nodeDir(1)]);
  await applyPlan(plan);
  await append(1, META_GROUP, command({ op: 'set-balancing', on: false }));
  await applyPlan(plan);
  expect(await metadataOf(1)).toMatchObject({ removedNodes: [2, 3], balancing: false });
});

it('recovers a survivor that never finished its bootstrap', async () => {
  await bootstrap([1], 3, false);
  await applyPlan(await planRecovery([nodeDir(1)]));
  expect((await metadataOf(1)).removedNodes).toEqual([2, 3]);
});

it('removes lost nodes even if the metadata group kept its quorum', async () => {
  await bootstrap([1, 2], 4);
  // A possibly committed entry must be kept, but not applied during planning.
  await append(2, META_GROUP, command({ op: 'set-balancing', on: false }));
  const plan = await planRecovery([1, 2].map(nodeDir));
  expect([plan.meta, ...plan.shards].map(({ fate }) => fate)).toEqual([
    'whole',
    'whole',
    'kept',
    'kept',
    'whole',
  ]);
  expect((await metadataOf(1)).balancing).toBe(true);
  await applyPlan(plan);
  for (const node of [1, 2])
    expect(await metadataOf(node)).toMatchObject({ removedNodes: [3, 4], balancing: false });
});

it('uncordons the survivors, and says so', async () => {
  await bootstrap([1], 3);
  await append(1, META_GROUP, command({ op: 'cordon-node', node: 1, ifCordoned: [] }));
  const plan = await planRecovery([nodeDir(1)]);
  expect(plan.warnings.join()).toContain('uncordoned');
  await applyPlan(plan);
  expect((await metadataOf(1)).cordonedNodes).toEqual([]);
});

it.each([
  [[1], 3, 'Recent FT.CREATE and FT.DROPINDEX commands may be undone'],
  [[4], 4, 'all search indexes, if there were any, are lost'],
  [[1, 2], 4, null],
])('with nodes %j of %i, says what happens to the indexes', async (survivors, nodes, warning) => {
  await bootstrap(survivors, nodes);
  const warnings = async () => (await planRecovery(survivors.map(nodeDir))).warnings.join();
  expect(await warnings()).not.toContain('indexes');
  const clusterVersion = SEARCH_CLUSTER_VERSION;
  await withNode(survivors[0]!, ({ dataDir }) => dataDir.update({ clusterVersion }));
  if (warning === null) expect(await warnings()).not.toContain('indexes');
  else expect(await warnings()).toContain(warning);
});

it('stops before an entry that cannot be decoded', async () => {
  await bootstrap([1], 1);
  for (const payload of [
    Buffer.of(ENTRY_VERSION, 200),
    { kind: 'time', timestamp: 1 as EpochMs } as const,
  ])
    await append(1, 1, payload);
  const plan = await planRecovery([nodeDir(1)]);
  expect(plan).toMatchObject({
    shards: [{ fate: 'kept', index: 10 }],
    failures: [{ shard: 1, index: 11, lastIndex: 12 }],
  });
  await applyPlan(plan);
  await expect(planRecovery([nodeDir(1)])).rejects.toThrow('No recovery is needed');
});

it("uses a damaged replica's log but not its data, and refuses if it is the only copy", async () => {
  await bootstrap([1, 2], 4);
  await append(1, 1, { kind: 'time', timestamp: 1 as EpochMs });
  await withNode(1, ({ state, writes }) => {
    state.shard(groupId(1)).update({ state: 'quarantined' });
    return writes.commit();
  });
  await expect(planRecovery([nodeDir(1)])).rejects.toThrow('replicas of shard 1 are damaged');
  const plan = await planRecovery([1, 2].map(nodeDir));
  expect(plan.shards[0]).toMatchObject({ fate: 'whole', nodes: [2], index: 11 });
  await applyPlan(plan);
});

it('names a directory that lost its WAL, and can plan without it', async () => {
  await bootstrap([1, 2], 4);
  await rm(join(nodeDir(2), 'wal'), { recursive: true });
  await expect(planRecovery([1, 2].map(nodeDir))).rejects.toMatchObject({
    code: 'CORRUPT',
    message: expect.stringMatching(`^${nodeDir(2)}: .*the log has lost synced data`),
    details: { hint: expect.stringContaining('without this directory') },
  });
  expect((await planRecovery([nodeDir(1)])).lost.map(({ node }) => node)).toEqual([2, 3, 4]);
});

it('reports the transactions that the logs leave unfinished, and drops those that an undecodable entry may commit', async () => {
  await bootstrap([1], 3);
  const intent = (key: string, participants: readonly number[]) =>
    ({
      kind: 'intent',
      intent: {
        id: key,
        state: 'prepared',
        sharedKeys: [],
        buckets: [keyBucket(Buffer.from(key))],
        participants: Uint8Array.from([keyBucket(Buffer.from(key)), ...participants]),
        expiresAt: 1 as EpochMs,
        keys: [`\0${key}`],
        ranges: [],
        writes: [],
        replies: [],
      },
    }) as const;
  const changes = [intent('{b}decided', []), intent('{b}abandoned', [1])];
  const extra = { changes, keyRevision: revision(0) };
  const batches = [
    { requestId: null, replies: [], revision: revision(0), writes: [], clears: [], extra },
  ];
  await append(1, 1, { kind: 'writes', timestamp: 1 as EpochMs, batches });
  const { inDoubt: unfinished } = await planRecovery([nodeDir(1)]);
  expect(unfinished.toSorted((a, b) => a.outcome.localeCompare(b.outcome))).toEqual([
    { outcome: 'abort', keys: [{ database: 0, key: '{b}abandoned' }] },
    { outcome: 'commit', keys: [{ database: 0, key: '{b}decided' }] },
  ]);
  await append(1, 1, Buffer.of(ENTRY_VERSION, 200));
  expect((await planRecovery([nodeDir(1)])).inDoubt).toEqual([]);
});
