/**
 * Records which replica owns which part of a node's store. Garbage collection deletes whatever has
 * no owner here, so a mistake in this map loses data.
 *
 * All replicas share one LevelDB. Every data key starts with a storage prefix and a bucket, and a
 * span is a range of buckets under one prefix. A replica's descriptor lists its spans. Data never
 * moves on disk; only ownership changes:
 *
 * - A new replica, or an incoming snapshot, gets a prefix that has never been used.
 * - A split gives the upper buckets to the child, under the same prefix.
 * - A merge gives the source's spans to the target, which may then have several prefixes.
 * - Installing a snapshot replaces a replica's spans with the snapshot's.
 * - Dropping a replica, or aborting a snapshot, leaves its spans without an owner.
 *
 * The invariant is that each bucket of each prefix has at most one owner: an entry of `shards` or
 * of `incoming`. A group ID does not identify data, since a group may have an old replica that is
 * being deleted, a live one and an incoming snapshot on this node at the same time.
 *
 * The registry follows apply, and the descriptors on disk lag behind it by up to one flush. That
 * causes three races, which its users must handle:
 *
 * 1. A split or merge during a flush. The flush captured a key under one replica, but another owns
 *    it by the time it is marked clean. The flusher therefore looks up `findOwner` again for every
 *    record, with the prefix that it captured.
 * 2. A crash after a span has lost its owner in memory only. The restarted node sees the old
 *    descriptor and replays its log against that span. `SpanGc` therefore flushes before it deletes.
 * 3. A group returns while its old replica is still being deleted. Both descriptors have the same
 *    key on disk. See `deleteDroppedReplica`.
 *
 * A `ShardStore` that has left the registry is `detached`. Asynchronous work may still hold it, and
 * must check that flag after each await.
 */

import type { EntryId } from '../../raft/types.js';
import type { Descriptor, Span } from '../../shard/descriptor.js';
import type { GroupId, StoragePrefix } from '../../shard/ids.js';
import type { BucketCounters } from './counters.js';
import type { ShardStore } from './shard-store.js';
import { fullSpan } from './spans.js';

export class ReplicaRegistry {
  readonly shards = new Map<GroupId, ShardStore>();
  /** The descriptors of `shards`. A group stays listed during a snapshot install, and when abandoned. */
  readonly descriptors = new Map<GroupId, Descriptor>();
  /** Snapshots that are not installed yet: null while receiving, their counters once complete. */
  readonly incoming = new Map<StoragePrefix, BucketCounters | null>();
  /** The applied position of each replica on disk. The WAL must keep every later entry. */
  readonly flushedPositions = new Map<GroupId, EntryId>();

  /** The replicas in a split or merge that no flush has sealed, each with its spans before that. */
  readonly resharded = new Map<ShardStore, readonly Span[]>();
  /** The descriptors of abandoned replicas stay on disk, and may refer to these spans. */
  readonly #abandonedSpans: Span[] = [];

  markResharded(shard: ShardStore): void {
    if (!this.resharded.has(shard)) this.resharded.set(shard, shard.descriptor.spans);
  }

  /** See `NodeState.abandon`. */
  abandon(group: GroupId): void {
    const failed = this.shards.get(group);
    if (failed === undefined) return;
    const affected = this.resharded.has(failed)
      ? this.resharded
      : new Map([[failed, failed.descriptor.spans]]);
    for (const [shard, spans] of affected) {
      this.#abandonedSpans.push(...spans);
      if (shard.detached) continue;
      shard.detach();
      this.shards.delete(shard.descriptor.shard);
      if (shard.unwritten) this.descriptors.delete(shard.descriptor.shard);
    }
  }

  register(shard: ShardStore): void {
    this.shards.set(shard.descriptor.shard, shard);
    this.descriptors.set(shard.descriptor.shard, shard.descriptor);
  }

  /** Detaches a replica. Changes already sealed by a flush are still written. */
  unregister(group: GroupId): ShardStore | undefined {
    const shard = this.shards.get(group);
    shard?.detach();
    this.shards.delete(group);
    this.descriptors.delete(group);
    this.flushedPositions.delete(group);
    return shard;
  }

  /** Returns the shard that currently owns a bucket under a storage prefix, if any. */
  findOwner(storagePrefix: StoragePrefix, bucket: number): ShardStore | undefined {
    for (const shard of this.shards.values())
      if (shard.prefixForBucket(bucket) === storagePrefix) return shard;
    return undefined;
  }

  /** The spans that GC must not delete. */
  get liveSpans(): readonly Span[] {
    const owned = [...this.shards.values()].flatMap(({ descriptor }) => descriptor.spans);
    return [...this.incoming.keys()].map(fullSpan).concat(owned, this.#abandonedSpans);
  }
}
