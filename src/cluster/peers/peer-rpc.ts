/** The peer methods of the node itself: RaftStore control messages, status and metadata. */

import type { RaftStore } from '../../raftstore/raft-store.js';
import type { DigestReport, LogRequest, PeerRpc, ReplicaRef } from '../../raftstore/types.js';
import type { Transport } from '../../rpc/transport/transport.js';
import {
  type GroupId,
  groupId,
  logIndex,
  type NodeId,
  nodeId,
  replicaId,
} from '../../shard/ids.js';
import { decodeMetadata, encodeMetadata, type MetadataState } from '../metadata/metadata-state.js';
import type { NodeReport } from '../status/reports.js';
import { type Forward, forwardOver } from './forwarding.js';
import { jsonCodec, type Messenger } from './messenger.js';

export interface LocalNode {
  readonly raftStore: RaftStore;
  readonly meta: MetadataState;
  readonly localReport: () => NodeReport;
}

const checkRef = ({ group, replica }: ReplicaRef): ReplicaRef => ({
  group: groupId(group),
  replica: replicaId(replica),
});

/**
 * Defines the methods and returns their client stubs. A call without a response yields undefined.
 *
 * @param local - Evaluated per call, because the RaftStore is constructed with the result.
 */
export function definePeerMethods(
  messenger: Messenger,
  transport: Pick<Transport, 'request'>,
  local: () => LocalNode,
) {
  const forward = forwardOver(transport);
  const peers = {
    /** Number of client commands forwarded since this node started. */
    forwardedCommands: 0,
    forward: ((to, request, timeoutMs, done) => {
      peers.forwardedCommands++;
      forward(to, request, timeoutMs, done);
    }) as Forward,

    reportDigest: messenger.define('reportDigest', 'json', (report: DigestReport) => {
      const { consistency } = local().raftStore;
      const index = logIndex(report.index);
      consistency.onDigestReport({ ...checkRef(report), index, digest: report.digest });
    }),

    quarantine: messenger.define(
      'quarantine',
      'json',
      (request: ReplicaRef & { reason: string }) => {
        const replica = local().raftStore.replicas.get(request.group);
        if (replica?.self === request.replica)
          local().raftStore.quarantine.add(replica.group, request.reason);
      },
    ),

    requestSnapshot: messenger.define(
      'requestSnapshot',
      'json',
      ({ group, replica }: ReplicaRef) => {
        if (local().raftStore.replicas.get(group)?.isLeader)
          local().raftStore.snapshots.send(group, replicaId(replica));
      },
    ),

    notifyRemoved: messenger.define('notifyRemoved', 'json', (replica: ReplicaRef) => {
      local().raftStore.lifecycle.onRemoved(checkRef(replica));
    }),

    queryRemoved: messenger.define('queryRemoved', 'json', (replicas: readonly ReplicaRef[]) => {
      const { lifecycle } = local().raftStore;
      return replicas.map(checkRef).filter((replica) => lifecycle.isRemoved(replica));
    }),

    queryApplied: messenger.define('queryApplied', 'json', (groups: readonly GroupId[]) => {
      const { replicas } = local().raftStore;
      return groups.flatMap((group) => {
        const applied = replicas.get(group)?.descriptor.applied;
        return applied === undefined ? [] : [{ group, ...applied }];
      });
    }),

    fetchLog: messenger.define('fetchLog', 'binary', ({ group, after }: LogRequest) =>
      local().raftStore.repair.serve({ group: groupId(group), after: logIndex(after) }),
    ),

    /** Transfers leadership of a group that the called node leads, if the target is ready. */
    transfer: messenger.define(
      'transfer',
      'json',
      ({ group, to }: { group: GroupId; to: NodeId }) => {
        local().raftStore.transferLeader(groupId(group), nodeId(to));
      },
    ),

    /** Responds without doing any work. */
    ping: messenger.define('ping', 'json', (_: null) => true),

    status: messenger.define('status', 'json', (_: null) => local().localReport()),

    /** Returns the called node's copy, which may be stale. Undefined if its format is unsupported. */
    metadata: messenger.define(
      'metadata',
      {
        requests: jsonCodec<null>(),
        responses: { encode: encodeMetadata, decode: decodeMetadata },
      },
      () => local().meta.metadata,
    ),
  };
  return peers satisfies PeerRpc;
}

export type PeerClient = ReturnType<typeof definePeerMethods>;
