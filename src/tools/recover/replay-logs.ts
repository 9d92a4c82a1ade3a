/**
 * Applies a surviving directory's logs by starting its node in isolation. In groups that lost
 * quorum, the whole log is treated as committed, because it may contain acknowledged writes and no
 * quorum remains to decide.
 */

import type { Identity } from '../../cluster/membership/data-dir.js';
import type { ClusterMetadata } from '../../cluster/metadata/cluster-metadata.js';
import { sleep } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import type { GroupId, LogIndex } from '../../common/ids.js';
import { silentLogger } from '../../common/logging/logger.js';
import type { RaftStore } from '../../raftstore/raft-store.js';
import { openGrpcTransport } from '../../rpc/transport/grpc-transport.js';
import {
  type Environment,
  type NodeObserver,
  systemEnvironment,
} from '../../server/node/environment.js';
import { startNode } from '../../server/node/node.js';
import type { Log, RestoredGroup } from '../../storage/wal/log.js';
import { offlineOptions } from './data-dir.js';
import { lastPosition, type Survivor } from './survivor.js';

const POLL_MS = 20;
/** Fail if no replica makes progress for this long. */
const STALL_TIMEOUT_MS = 60_000;

export interface ReplayRequest {
  readonly survivor: Survivor;
  readonly metadata: ClusterMetadata;
  /** Groups that still have quorum keep their commit index. */
  readonly hasQuorum: (group: GroupId) => boolean;
}

export async function replayLogs(request: ReplayRequest): Promise<void> {
  const { dir, identity } = request.survivor;
  const captured: { raftStore: RaftStore | null } = { raftStore: null };
  const observer: NodeObserver = {
    trace: () => undefined,
    raftStore(raftStore) {
      captured.raftStore = raftStore;
    },
    log: (log) => withForcedCommit(log, request.hasQuorum),
    machine: (_, machine) => machine,
  };
  const options = offlineOptions(dir, identity);
  const node = await startNode(
    { options, bootstrap: null, join: null, labels: {} },
    silentLogger,
    isolatedEnvironment(observer, identity, request.metadata),
  );
  try {
    const failed = node.failed.then((error) => Promise.reject(error));
    if (captured.raftStore !== null)
      await Promise.race([waitUntilApplied(captured.raftStore, request.hasQuorum), failed]);
  } finally {
    await node.stop();
  }
}

/** An environment with no connectivity to peers or clients. */
function isolatedEnvironment(
  observer: NodeObserver,
  identity: Identity,
  metadata: ClusterMetadata,
): Environment {
  const { startRespServer: _, ...base } = systemEnvironment;
  const { clusterId, nodeId: node, immutableOptions } = identity;
  const { clusterName } = metadata;
  const member = { clusterId, clusterName, node, immutableOptions, metadata, formerMetaReplica: 0 };
  return {
    ...base,
    observer,
    async openTransport(options) {
      const transport = await openGrpcTransport({ ...options, checkPeer: () => 'unknown-node' });
      return Object.assign(transport, { setPeers: () => undefined });
    },
    startGrpcServer: async () => ({ address: '127.0.0.1:0', close: async () => undefined }),
    // A node without a metadata replica receives the best surviving metadata.
    preJoin: {
      resolve: async (address) => [address],
      call: async () => ({ kind: 'member', member }),
    },
  };
}

/** Wraps the WAL to report every entry as committed for groups without quorum. */
function withForcedCommit(log: Log, hasQuorum: ReplayRequest['hasQuorum']): Log {
  const forceCommit = (restoredGroup: RestoredGroup): RestoredGroup => {
    if (hasQuorum(restoredGroup.group)) return restoredGroup;
    const commit = lastPosition(restoredGroup).index as LogIndex;
    return { ...restoredGroup, hardState: { ...restoredGroup.hardState, commit } };
  };
  const { restored } = log;
  const groups = new Map([...restored.groups].map(([group, state]) => [group, forceCommit(state)]));
  const overrides: Partial<Log> = {
    restored: { ...restored, groups },
    groupState(group) {
      const state = log.groupState(group);
      return state && forceCommit(state);
    },
  };
  return new Proxy(log, {
    get(target, name) {
      if (name in overrides) return Reflect.get(overrides, name);
      const value: unknown = Reflect.get(target, name, target);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}

/** Waits until every replica, including children of replayed splits, has applied its log. */
async function waitUntilApplied(
  raftStore: RaftStore,
  hasQuorum: ReplayRequest['hasQuorum'],
): Promise<void> {
  const targetIndexes = new Map<GroupId, number>();
  let before = '';
  for (let remainingMs = STALL_TIMEOUT_MS; remainingMs > 0; remainingMs -= POLL_MS) {
    const progress = [...raftStore.replicas].map(([group, replica]) => {
      const { lastIndex, commit } = replica.view();
      if (!targetIndexes.has(group))
        targetIndexes.set(group, hasQuorum(group) ? commit : lastIndex);
      return [group, replica.applied] as const;
    });
    const laggingGroups = progress.filter(([group, index]) => {
      const replica = raftStore.replicas.get(group);
      return (
        replica?.stateMachine !== null &&
        !replica?.quarantined &&
        index < (targetIndexes.get(group) ?? 0)
      );
    });
    const current = progress.join(' ');
    if (laggingGroups.length === 0 && current === before) return;
    if (current !== before) remainingMs = STALL_TIMEOUT_MS;
    before = current;
    await sleep(systemEnvironment.clock, POLL_MS);
  }
  throw new RkvError(
    'TIMEOUT',
    'Recovery stalled while applying the logs. Check the disk and run `rkv recover apply` ' +
      'again.',
  );
}
