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
  const method = <In, Out>(name: string, handler: (request: In, node: LocalNode) => Out) =>
    messenger.defineJson(name, (request: In) => handler(request, local()));

  const forward = forwardOver(transport, () => local().meta.clusterVersion);
  const peers = {
    /** Number of client commands forwarded since this node started. */
    forwardedCommands: 0,
    forward: ((to, request, timeoutMs, done) => {
      peers.forwardedCommands++;
      forward(to, request, timeoutMs, done);
    }) as Forward,

    reportDigest: method('reportDigest', (report: DigestReport, { raftStore }) => {
      const index = logIndex(report.index);
      raftStore.consistency.onDigestReport({ ...checkRef(report), index, digest: report.digest });
    }),

    quarantine: method('quarantine', (request: ReplicaRef & { reason: string }, { raftStore }) => {
      const replica = raftStore.replicas.get(request.group);
      if (replica?.self === request.replica)
        raftStore.quarantine.add(replica.group, request.reason);
    }),

    requestSnapshot: method('requestSnapshot', ({ group, replica }: ReplicaRef, { raftStore }) => {
      if (raftStore.replicas.get(group)?.isLeader)
        raftStore.snapshots.send(group, replicaId(replica));
    }),

    notifyRemoved: method('notifyRemoved', (replica: ReplicaRef, { raftStore }) => {
      raftStore.lifecycle.onRemoved(checkRef(replica));
    }),

    queryRemoved: method('queryRemoved', (replicas: readonly ReplicaRef[], { raftStore }) =>
      replicas.map(checkRef).filter((replica) => raftStore.lifecycle.isRemoved(replica)),
    ),

    queryApplied: method('queryApplied', (groups: readonly GroupId[], { raftStore }) =>
      groups.flatMap((group) => {
        const applied = raftStore.replicas.get(group)?.descriptor.applied;
        return applied === undefined ? [] : [{ group, ...applied }];
      }),
    ),

    fetchLog: messenger.define('fetchLog', ({ group, after }: LogRequest) =>
      local().raftStore.repair.serve({ group: groupId(group), after: logIndex(after) }),
    ),

    /** Transfers leadership of a group that the called node leads, if the target is ready. */
    transfer: method('transfer', ({ group, to }: { group: GroupId; to: NodeId }, { raftStore }) => {
      raftStore.transferLeader(groupId(group), nodeId(to));
    }),

    /** Responds without doing any work. */
    ping: method('ping', (_: null) => true),

    status: method('status', (_: null, { localReport }) => localReport()),

    /** Returns the called node's copy, which may be stale. Undefined if its format is unsupported. */
    metadata: messenger.defineWith(
      'metadata',
      jsonCodec<null>(),
      { encode: encodeMetadata, decode: decodeMetadata },
      () => local().meta.metadata,
    ),
  };
  return peers satisfies PeerRpc;
}

export type PeerClient = ReturnType<typeof definePeerMethods>;
