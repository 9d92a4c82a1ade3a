/** Plans and applies recovery on data directories built offline. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { openDataDir } from '../../../src/cluster/membership/data-dir.js';
import {
  createInitialGroups,
  initialMetadata,
} from '../../../src/cluster/membership/initial-groups.js';
import type { MetaCommand } from '../../../src/cluster/metadata/commands.js';
import { encodeMetaCommand, MetadataState } from '../../../src/cluster/metadata/metadata-state.js';
import { type EpochMs, META_GROUP, nodeId, replicaId, revision } from '../../../src/common/ids.js';
import { initialGroups } from '../../../src/common/shard/bootstrap.js';
import { keyBucket } from '../../../src/common/shard/slot.js';
import { defaultOptions, immutableOptions } from '../../../src/config/options.js';
import type { EntryPayload } from '../../../src/kv/entry/types.js';
import { withStorage } from '../../../src/tools/recover/data-dir.js';
import { toWalRecords } from '../../../src/tools/recover/force.js';
import { applyPlan, planRecovery } from '../../../src/tools/recover/plan.js';
import { inspectSurvivor } from '../../../src/tools/recover/survivor.js';
import { nodeInfo } from '../../cluster/metadata/support.js';

let root: string;
beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'rkv-recover-'));
});
afterEach(() => rm(root, { recursive: true, force: true }));

const nodeDir = (node: number): string => join(root, `${node}`);

/** Creates the surviving nodes' directories as bootstrap would leave them. */
async function bootstrap(survivors: readonly number[], nodes: number): Promise<void> {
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
    await opened.update({ bootstrapped: true });
    await opened.release();
    await withStorage(dir, async ({ log, state }) => {
      const meta = new MetadataState(initialMetadata('test', peers, plans, 3));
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

/** Appends entries to one node's metadata log, optionally marking them committed. */
async function appendMetadataEntries(
  node: number,
  payloads: readonly EntryPayload[],
  committed: boolean,
): Promise<void> {
  const { replicas } = await inspectSurvivor(nodeDir(node));
  const meta = replicas.find(({ descriptor }) => descriptor.shard === META_GROUP);
  if (meta === undefined) return expect.fail('no metadata replica');
  const [entries, state] = toWalRecords(meta, payloads);
  if (entries === undefined || state === undefined) return expect.fail('no records');
  const records = committed ? [entries, state] : [entries];
  await withStorage(nodeDir(node), ({ log }) => {
    return new Promise<void>((resolve) => log.write(records, true, resolve));
  });
}

const command = (metaCommand: MetaCommand): EntryPayload => ({
  kind: 'meta',
  timestamp: 0 as EpochMs,
  commands: [encodeMetaCommand(metaCommand)],
});

/**
 * Formats the members and removed nodes in a node's cluster metadata, or returns null if it has
 * none.
 */
async function membership(node: number): Promise<string | null> {
  const { metadata } = await inspectSurvivor(nodeDir(node));
  if (metadata === null) return null;
  const members = metadata.nodes.map(({ id }) => id);
  return `${members} without ${metadata.removedNodes}`;
}

it('is idempotent, and rejects a plan if a node has since joined or restarted', async () => {
  await bootstrap([1], 3);
  const early = await planRecovery([nodeDir(1)]);
  await recordRestart(1, 2);
  const restartedError = {
    code: 'CONFLICT',
    message: expect.stringContaining('lists node 2 as lost, but it has been up'),
  };
  await expect(applyPlan(early)).rejects.toMatchObject(restartedError);
  const plan = await planRecovery([nodeDir(1)]);
  await applyPlan(plan);
  await applyPlan(plan);
  expect(await membership(1)).toBe('1 without 2,3');

  const { nextReplica } =
    (await inspectSurvivor(nodeDir(1))).replicas[0]?.descriptor ?? expect.fail('a copy');
  const placed = [4, 5].map((id, i) => ({ replica: replicaId(nextReplica + i), node: nodeId(id) }));
  const steps = placed.map(({ replica }) => ({ op: 'add-voter', replica }) as const);
  const joined = [4, 5].map((id) => command({ op: 'join-node', id, node: nodeInfo(id, `${id}`) }));
  const changes: EntryPayload[] = [
    { kind: 'config', change: { kind: 'change', steps, autoLeave: true }, placed },
    { kind: 'config', change: { kind: 'leave' }, placed: [] },
  ];
  await appendMetadataEntries(1, [...joined, ...changes], true);
  const joinedError = {
    code: 'CONFLICT',
    message: expect.stringContaining('node 4 would be lost'),
  };
  await expect(applyPlan(plan)).rejects.toMatchObject(joinedError);
  expect(await membership(1)).toBe('1,4,5 without 2,3');
});

it('removes lost nodes even if the metadata group kept its quorum', async () => {
  await bootstrap([1, 2], 4);
  // A possibly committed entry must be kept, but not applied during planning.
  await appendMetadataEntries(2, [command({ op: 'set-balancing', on: false })], false);
  const plan = await planRecovery([1, 2].map(nodeDir));
  const fates = [plan.meta, ...plan.shards].map(({ fate }) => fate);
  expect(fates).toEqual(['whole', 'whole', 'kept', 'kept', 'whole']);
  for (const _ of ['written', 'applied']) {
    await applyPlan(plan);
    expect([await membership(1), await membership(2)]).toEqual([null, '1,2 without 3,4']);
    expect((await inspectSurvivor(nodeDir(2))).metadata?.balancing).toBe(false);
  }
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

it('reports the transactions that the logs leave unfinished', async () => {
  await bootstrap([1], 3);
  const intent = (key: string, participants: readonly number[]) =>
    ({
      kind: 'intent',
      intent: {
        id: key,
        state: 'prepared',
        isShared: false,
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
  const step = { changes, keyRevision: revision(0) };
  const batches = [
    { requestId: null, replies: [], revision: revision(0), writes: [], clears: [], step },
  ];
  const { replicas } = await inspectSurvivor(nodeDir(1));
  const shard = replicas.find(({ descriptor }) => descriptor.shard === 1)!;
  const records = toWalRecords(shard, [{ kind: 'writes', timestamp: 1 as EpochMs, batches }]);
  await withStorage(
    nodeDir(1),
    ({ log }) => new Promise<void>((resolve) => log.write(records, true, resolve)),
  );
  const unfinished = await applyPlan(await planRecovery([nodeDir(1)]));
  expect(unfinished.toSorted((a, b) => a.outcome.localeCompare(b.outcome))).toEqual([
    { outcome: 'abort', keys: [{ database: 0, key: '{b}abandoned' }] },
    { outcome: 'commit', keys: [{ database: 0, key: '{b}decided' }] },
  ]);
});
