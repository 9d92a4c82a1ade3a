/**
 * A snapshot record is corrupted between receipt and installation. The replica must be quarantined
 * and rebuilt.
 */
import { expect, it } from 'vitest';
import { must } from '../../src/common/assert.js';
import { RkvError } from '../../src/common/errors.js';
import { groupId, type LogIndex, storagePrefix } from '../../src/common/ids.js';
import { toRaftMembers } from '../../src/common/shard/members.js';
import type { Replica } from '../../src/raftstore/replica/replica.js';
import type { ReceivedSnapshot } from '../../src/raftstore/replica/snapshot-installer.js';
import { encodeDescriptor } from '../../src/storage/store/descriptor-codec.js';
import { prefixOfKey, tableOfKey } from '../../src/storage/store/keys.js';
import { Cluster } from './cluster.js';
import { drawPlan } from './plan.js';

const GROUP = groupId(1);
const SESSIONS = 's'.charCodeAt(0);

it('quarantines and rebuilds a replica whose snapshot is corrupted during installation', async () => {
  const cluster = new Cluster({
    seed: 3,
    plan(chance) {
      const plan = drawPlan(chance);
      const options = { ...plan.options, logBytesPerGroup: 1024, flushAgeMs: 50, shards: 1 };
      return { ...plan, nodes: 3, replicas: 3, lull: null, thinkMs: 40, options };
    },
    watchers: [],
    onOutcome: () => undefined,
  });
  const replicas = (): Replica[] =>
    cluster.nodes.flatMap((node) => node.running?.host?.replicas.get(GROUP) ?? []);
  const leader = (): Replica | undefined => replicas().find((replica) => replica.isLeader);
  const until = async (so: () => boolean): Promise<void> => {
    await cluster.run(cluster.timeline.now + 60_000, so);
    expect(so()).toBe(true);
  };
  cluster.start();
  await cluster.run(3_000);
  const away = cluster.nodes.find(
    (node) => node.running?.host?.replicas.get(GROUP)?.isLeader === false,
  );
  const back = (): Replica | undefined => away?.running?.host?.replicas.get(GROUP);
  away?.kill('the test', false);
  const from = leader()?.applied ?? 0;
  await until(() => (leader()?.view().floor.index ?? 0) > from);
  away?.start();
  await until(() => back() !== undefined);

  let rotten = 0;
  const all = [...(away?.running?.host?.replicas.values() ?? [])];
  const own = Math.max(...all.flatMap(({ descriptor }) => descriptor.pieces.map((p) => p.space)));
  const rot = (): void => {
    const key = away?.store.rotAny((one) => {
      const bytes = Buffer.from(one, 'latin1');
      return prefixOfKey(bytes) > own && tableOfKey(bytes) === SESSIONS;
    });
    if (key != null) rotten++;
    else if (rotten === 0) cluster.timeline.in(0.01, null, 'rot', rot);
  };
  rot();
  await until(() => rotten > 0 && cluster.coverage.of('logged: replica fenced') > 0);
  await until(() => back()?.quarantined === false && back()?.applied === leader()?.view().commit);
  expect(back()?.machine?.state.digest()).toBe(leader()?.machine?.state.digest());
  expect(cluster.violation).toBeNull();
});

it('rejects a snapshot older than one already recorded in the WAL', async () => {
  const cluster = new Cluster({
    seed: 5,
    plan(chance) {
      const plan = drawPlan(chance);
      const options = { ...plan.options, shards: 1 };
      return { ...plan, nodes: 3, replicas: 3, lull: null, thinkMs: 40, options };
    },
    watchers: [],
    onOutcome: () => undefined,
  });
  const until = async (so: () => boolean): Promise<void> => {
    await cluster.run(cluster.timeline.now + 60_000, so);
    expect(so()).toBe(true);
  };
  cluster.start();
  await cluster.run(3_000);
  const node = cluster.nodes.find(
    (one) => one.running?.host?.replicas.get(GROUP)?.isLeader === false,
  );
  const host = must(node?.running?.host, 'a running node');
  const replica = must(host.replicas.get(GROUP), 'its replica');
  replica.quarantine();
  await until(() => replica.view().commit > replica.view().applied + 2);
  for (const client of cluster.clients) client.stop();
  const { commit, term } = replica.view();
  const said: string[] = [];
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
      onRejected: (reason) => said.push(`${index - commit} refused: ${reason}`),
      onInstalled: () => said.push(`${index - commit} installed`),
      onFailed: ({ message }) => said.push(`${index - commit} failed: ${message}`),
    };
    replica.offerSnapshot(received, {
      kind: 'snapshot',
      from: must(replica.view().leader, 'a leader'),
      to: replica.self,
      term,
      floor: { index, term },
      members: toRaftMembers(replica.descriptor),
    });
  };
  offer(commit);
  await until(() => said.length === 1);
  offer((commit - 1) as LogIndex);
  await until(() => said.length === 2);
  expect(said).toEqual([
    '0 failed: corrupt record',
    '-1 refused: the snapshot is older than what is here',
  ]);
});
