/**
 * A snapshot record is corrupted between receipt and installation. The replica must be quarantined
 * and rebuilt.
 */
import { expect, it } from 'vitest';
import { must } from '../../src/common/assert.js';
import { RkvError } from '../../src/common/errors.js';
import type { ReceivedSnapshot, Replica } from '../../src/raftstore/replica/replica.js';
import { groupId, type LogIndex, storagePrefix } from '../../src/shard/ids.js';
import { toRaftMembers } from '../../src/shard/members.js';
import { encodeDescriptor } from '../../src/storage/store/encoding/descriptor.js';
import { storagePrefixOf, tableOfKey } from '../../src/storage/store/encoding/keys.js';
import { Cluster } from './cluster.js';
import { randomPlan } from './plan.js';

const GROUP = groupId(1);
const SESSIONS = 's'.charCodeAt(0);

it('quarantines and rebuilds a replica whose snapshot is corrupted during installation', async () => {
  const cluster = new Cluster({
    seed: 3,
    plan(rng) {
      const plan = randomPlan(rng);
      const options = { ...plan.options, logBytesPerGroup: 1024, flushAgeMs: 50, shards: 1 };
      return { ...plan, nodes: 3, replicas: 3, idle: null, thinkMs: 40, options };
    },
    watchers: [],
    onOutcome: () => undefined,
  });
  const replicas = (): Replica[] =>
    cluster.nodes.flatMap((node) => node.running?.raftStore?.replicas.get(GROUP) ?? []);
  const leader = (): Replica | undefined => replicas().find((replica) => replica.isLeader);
  const until = async (condition: () => boolean): Promise<void> => {
    await cluster.run(cluster.timeline.now + 60_000, condition);
    expect(condition()).toBe(true);
  };
  cluster.start();
  await cluster.run(3_000);
  const lagging = cluster.nodes.find(
    (node) => node.running?.raftStore?.replicas.get(GROUP)?.isLeader === false,
  );
  const laggingReplica = (): Replica | undefined =>
    lagging?.running?.raftStore?.replicas.get(GROUP);
  lagging?.kill('the test', false);
  const from = leader()?.applied ?? 0;
  await until(() => (leader()?.view().lastCompacted.index ?? 0) > from);
  lagging?.start();
  await until(() => laggingReplica() !== undefined);

  let corrupted = 0;
  // The kill may have left part of an earlier snapshot, which will never be installed.
  const storedKeys = [...(lagging?.store.keys() ?? [])];
  const maxPrefix = Math.max(
    ...storedKeys.map((key) => storagePrefixOf(Buffer.from(key, 'latin1'))),
  );
  const corrupt = (): void => {
    const key = lagging?.store.corruptRandom((candidate) => {
      const bytes = Buffer.from(candidate, 'latin1');
      return storagePrefixOf(bytes) > maxPrefix && tableOfKey(bytes) === SESSIONS;
    });
    if (key != null) corrupted++;
    else if (corrupted === 0) cluster.timeline.after(0.01, null, 'rot', corrupt);
  };
  corrupt();
  await until(() => corrupted > 0 && cluster.coverage.get('logged: replica quarantined') > 0);
  await until(
    () =>
      laggingReplica()?.quarantined === false &&
      laggingReplica()?.applied === leader()?.view().commit,
  );
  expect(laggingReplica()?.stateMachine?.state.digest()).toBe(
    leader()?.stateMachine?.state.digest(),
  );
  expect(cluster.violation).toBeNull();
});

it('rejects a snapshot older than one already recorded in the WAL', async () => {
  const cluster = new Cluster({
    seed: 5,
    plan(rng) {
      const plan = randomPlan(rng);
      const options = { ...plan.options, shards: 1 };
      return { ...plan, nodes: 3, replicas: 3, idle: null, thinkMs: 40, options };
    },
    watchers: [],
    onOutcome: () => undefined,
  });
  const until = async (condition: () => boolean): Promise<void> => {
    await cluster.run(cluster.timeline.now + 60_000, condition);
    expect(condition()).toBe(true);
  };
  cluster.start();
  await cluster.run(3_000);
  const node = cluster.nodes.find(
    (candidate) => candidate.running?.raftStore?.replicas.get(GROUP)?.isLeader === false,
  );
  const raftStore = must(node?.running?.raftStore, 'a running node');
  const replica = must(raftStore.replicas.get(GROUP), 'its replica');
  replica.quarantine();
  await until(() => replica.view().commit > replica.view().applied + 2);
  for (const client of cluster.clients) client.stop();
  const { commit, term } = replica.view();
  const events: string[] = [];
  const offer = (index: LogIndex): void => {
    const received: ReceivedSnapshot = {
      record: {
        kind: 'snapshot',
        group: GROUP,
        replica: replica.self,
        index,
        term,
        storagePrefix: storagePrefix(4_000),
        keepsAbove: false,
        descriptor: encodeDescriptor(replica.descriptor),
      },
      install: () => Promise.reject(new RkvError('CORRUPT', 'corrupt record')),
      onRejected: (reason) => events.push(`${index - commit} refused: ${reason}`),
      onInstalled: () => events.push(`${index - commit} installed`),
      onFailed: ({ message }) => events.push(`${index - commit} failed: ${message}`),
    };
    replica.offerSnapshot(received, {
      kind: 'snapshot',
      from: must(replica.view().leader, 'a leader'),
      to: replica.self,
      term,
      lastCompacted: { index, term },
      members: toRaftMembers(replica.descriptor),
    });
  };
  offer(commit);
  await until(() => events.length === 1);
  offer((commit - 1) as LogIndex);
  await until(() => events.length === 2);
  expect(events).toEqual([
    '0 failed: corrupt record',
    "-1 refused: the snapshot is older than the replica's state",
  ]);
});
