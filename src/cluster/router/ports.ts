/** What the router needs: where shards are, the replicas of this node, and the other nodes. */

import type { ForwardRequest, RouteResult } from '../../common/forward.js';
import type { Epoch, EpochMs, GroupId, MonoMs, NodeId } from '../../common/ids.js';
import type { Command, ReadConsistency, ShardWrite } from '../../common/request.js';

export interface ShardPlace {
  readonly group: GroupId;
  readonly rangeEpoch: Epoch;
  /** Nodes that hold a voter. */
  readonly nodes: readonly NodeId[];
}

/** A replica on this node. */
export interface LocalShard {
  readonly leads: boolean;
  /** Can serve linearizable reads by a read index. */
  readonly readable: boolean;
  write(pending: {
    readonly write: ShardWrite;
    readonly deadline: MonoMs;
    readonly done: (answer: RouteResult) => void;
  }): void;
  read(pending: {
    readonly command: Command;
    readonly mode: ReadConsistency;
    readonly rangeEpoch?: Epoch;
    readonly deadline: MonoMs;
    readonly waitUntil?: MonoMs;
    readonly done: (answer: RouteResult) => void;
  }): void;
}

export interface RouterPorts {
  readonly node: NodeId;
  monotonic(): MonoMs;
  clusterNow(): EpochMs;
  after(ms: number, run: () => void): void;
  endOfTurn(run: () => void): void;
  /** Where the bucket's shard is; null: no routing table yet. */
  place(bucket: number): ShardPlace | null;
  /** Every shard's first bucket, in order. */
  firstBuckets(): readonly number[];
  leader(group: GroupId): NodeId | null;
  alive(node: NodeId): boolean;
  /** This node hears less than a majority: nothing can be asked of it, maybe of others. */
  isCutOff(): boolean;
  local(group: GroupId): LocalShard | null;
  forward(
    node: NodeId,
    forward: ForwardRequest,
    timeoutMs: number,
    done: (answer: RouteResult) => void,
  ): void;
  /** Calls back when a leader, a shard's place or a node's life changed. */
  onChange(listener: () => void): void;
  /** 16 random bytes as a latin1 string. */
  newSession(): string;
}
