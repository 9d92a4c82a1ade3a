/**
 * Applies a surviving directory's logs by starting its node in isolation. In groups that lost
 * quorum, the whole log is treated as committed, because it may contain acknowledged writes and no
 * quorum remains to decide.
 */

import type { ClusterMetadata } from '../../cluster/metadata/cluster-metadata.js';
import { sleep } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import type { GroupId, LogIndex } from '../../common/ids.js';
import { silentLogger } from '../../common/logging/logger.js';
import type { Host } from '../../raftstore/host.js';
import { openGrpcTransport } from '../../rpc/transport/grpc-transport.js';
import {
  type Environment,
  systemEnvironment,
  type Witness,
} from '../../server/node/environment.js';
import type { Identity } from '../../server/node/identity.js';
import { startNode } from '../../server/node/node.js';
import type { Log, RestoredGroup } from '../../storage/wal/log.js';
import { optionsOf } from './data-dir.js';
import { endOf, type Survivor } from './survivor.js';

const POLL_MS = 20;
/** Fail if no replica makes progress for this long. */
const STUCK_MS = 60_000;

export interface SettleRequest {
  readonly survivor: Survivor;
  readonly metadata: ClusterMetadata;
  /** Groups that still have quorum keep their commit index. */
  readonly isWhole: (group: GroupId) => boolean;
}

export async function settle(request: SettleRequest): Promise<void> {
  const { dir, identity } = request.survivor;
  const seen: { host: Host | null } = { host: null };
  const witness: Witness = {
    trace: () => undefined,
    host(host) {
      seen.host = host;
    },
    log: (log) => committed(log, request.isWhole),
    machine: (_, machine) => machine,
  };
  const options = optionsOf(dir, identity);
  const node = await startNode(
    { options, bootstrap: null, join: null, labels: {} },
    silentLogger,
    alone(witness, identity, request.metadata),
  );
  try {
    const failed = node.failed.then((error) => Promise.reject(error));
    if (seen.host !== null) await Promise.race([applied(seen.host, request.isWhole), failed]);
  } finally {
    await node.stop();
  }
}

/** An environment with no connectivity to peers or clients. */
function alone(witness: Witness, identity: Identity, metadata: ClusterMetadata): Environment {
  const { openRedisDoor: _, ...machine } = systemEnvironment;
  const { clusterId, nodeId: node, hard } = identity;
  const { clusterName } = metadata;
  const member = { clusterId, clusterName, node, hard, metadata, former: 0 };
  return {
    ...machine,
    witness,
    async openTransport(options) {
      const transport = await openGrpcTransport({ ...options, checkPeer: () => 'unknown-node' });
      return Object.assign(transport, { setPeers: () => undefined });
    },
    openDoor: async () => ({ address: '127.0.0.1:0', close: async () => undefined }),
    // A node without a metadata replica receives the best surviving metadata.
    strangers: {
      recordsOf: async (address) => [address],
      knock: async () => ({ kind: 'member', member }),
    },
  };
}

/** Wraps the WAL to report every entry as committed for groups without quorum. */
function committed(log: Log, isWhole: SettleRequest['isWhole']): Log {
  const raise = (held: RestoredGroup): RestoredGroup => {
    if (isWhole(held.group)) return held;
    const commit = endOf(held).index as LogIndex;
    return { ...held, hardState: { ...held.hardState, commit } };
  };
  const { restored } = log;
  const groups = new Map([...restored.groups].map(([group, held]) => [group, raise(held)]));
  const changed: Partial<Log> = {
    restored: { ...restored, groups },
    held(group) {
      const held = log.held(group);
      return held && raise(held);
    },
  };
  return new Proxy(log, {
    get(target, name) {
      if (name in changed) return Reflect.get(changed, name);
      const value: unknown = Reflect.get(target, name, target);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}

/** Waits until every replica, including children of replayed splits, has applied its log. */
async function applied(host: Host, isWhole: SettleRequest['isWhole']): Promise<void> {
  const ends = new Map<GroupId, number>();
  let before = '';
  for (let left = STUCK_MS; left > 0; left -= POLL_MS) {
    const news = [...host.replicas].map(([group, replica]) => {
      const { lastIndex, commit } = replica.view();
      if (!ends.has(group)) ends.set(group, isWhole(group) ? commit : lastIndex);
      return [group, replica.applied] as const;
    });
    const behind = news.filter(([group, at]) => {
      const replica = host.replicas.get(group);
      return replica?.machine !== null && !replica?.fenced && at < (ends.get(group) ?? 0);
    });
    const now = news.join(' ');
    if (behind.length === 0 && now === before) return;
    if (now !== before) left = STUCK_MS;
    before = now;
    await sleep(systemEnvironment.clock, POLL_MS);
  }
  throw new RkvError(
    'TIMEOUT',
    'Recovery stalled while applying the logs. Check the disk and run `rkv recover apply` ' +
      'again.',
  );
}
