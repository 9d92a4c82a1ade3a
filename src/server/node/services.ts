/** Handlers for the peer RPCs defined in peer-rpc.ts. */

import type { ClusterMetadata } from '../../cluster/metadata/cluster-metadata.js';
import { specByCode } from '../../common/commands/table.js';
import { groupId, type MonoMs, nodeId, replicaId } from '../../common/ids.js';
import type { RaftStore } from '../../raftstore/raft-store.js';
import type { MetaClient } from './meta-client.js';
import type { PeerCalls, PeerServices } from './peer-calls.js';

export interface ServiceParts {
  readonly host: RaftStore;
  readonly metaClient: MetaClient;
  readonly status: () => unknown;
  readonly metadata: () => ClusterMetadata;
  /** Forwards a request to another node. */
  readonly forward: PeerCalls['forward'];
  readonly now: () => MonoMs;
}

export function peerServices(parts: ServiceParts): PeerServices {
  const { host, metaClient, status, metadata } = parts;
  return {
    forward(forward, deadline, done) {
      const replica = host.replicas.get(forward.group);
      const { command } = forward.kind === 'write' ? forward.write : forward;
      const leader = host.leaders.get(forward.group);
      if (forward.kind === 'write' && forward.relay && leader !== null && leader !== host.node) {
        const { relay: _handedOn, ...write } = forward;
        parts.forward(leader, write, deadline - parts.now(), done);
      } else if (replica === undefined || specByCode(command.code) === undefined) {
        done({ kind: 'not-leader' });
      } else if (forward.kind === 'write') {
        replica.write({ write: forward.write, deadline, done });
      } else {
        const { mode, rangeEpoch } = forward;
        const whole = rangeEpoch === undefined ? {} : { rangeEpoch };
        replica.read({ command, mode, deadline, done, ...whole });
      }
    },
    digest: (report) => host.duties.onDigestReport(report),
    fence(group, replica, reason) {
      const local = host.replicas.get(groupId(group));
      if (local?.self === replica) host.quarantine.add(local.group, reason);
    },
    snapshot(group, replica) {
      const local = host.replicas.get(groupId(group));
      if (local?.isLeader) host.sendSnapshot(local.group, replicaId(replica));
    },
    gone: (name) => host.lifecycle.onRemoved(name),
    applied: (groups) =>
      groups.flatMap((group) => {
        const applied = host.replicas.get(group)?.descriptor.applied;
        return applied === undefined ? [] : [{ group, ...applied }];
      }),
    whoIsGone: (replicas) => replicas.filter((name) => host.lifecycle.isRemoved(name)),
    transfer: (group, to) => host.transferLeader(groupId(group), nodeId(to)),
    status,
    metadata,
    meta: (command, timeoutMs, done) => metaClient.here(command, timeoutMs, done),
  };
}
