/** Tracks the replicas in a node's store and the spans they own. */
import type { GroupId, LogIndex, StoragePrefix, Term } from '../../common/ids.js';
import type { Descriptor, Span } from '../../common/shard/descriptor.js';
import type { OrderedStore, StoreBatch } from '../engine/ordered-store.js';
import { decodeDescriptor } from './encoding/descriptor.js';
import { NODE_RECORDS, nodeKey } from './encoding/keys.js';
import { decodeRecord } from './encoding/records.js';
import type { ShardStore } from './shard-store.js';

export class ReplicaRegistry {
  readonly shards = new Map<GroupId, ShardStore>();
  readonly descriptors = new Map<GroupId, Descriptor>();
  /** Durable applied positions. */
  readonly positions = new Map<GroupId, { readonly index: LogIndex; readonly term: Term }>();

  register(shard: ShardStore): void {
    this.shards.set(shard.descriptor.shard, shard);
    this.descriptors.set(shard.descriptor.shard, shard.descriptor);
  }

  /** Detaches a replica. Changes already sealed by a flush are still written. */
  unregister(group: GroupId): ShardStore | undefined {
    const shard = this.shards.get(group);
    if (shard !== undefined) shard.detached = true;
    this.shards.delete(group);
    this.descriptors.delete(group);
    this.positions.delete(group);
    return shard;
  }

  /** Returns the shard that currently owns a bucket under a storage prefix, if any. */
  findOwner(storagePrefix: StoragePrefix, bucket: number): ShardStore | undefined {
    for (const shard of this.shards.values())
      if (shard.prefixForBucket(bucket) === storagePrefix) return shard;
    return undefined;
  }

  get spans(): readonly Span[] {
    return [...this.shards.values()].flatMap(({ descriptor }) => descriptor.spans);
  }
}

/** Deletes a replica's descriptor and counters. */
export function deleteReplica(batch: StoreBatch, group: GroupId): void {
  batch.del(nodeKey(NODE_RECORDS.replica, group));
  batch.del(nodeKey(NODE_RECORDS.counts, group));
}

/**
 * Deletes a dropped replica's descriptor and counters, unless a newer replica of the same group has
 * overwritten them. Must run inside the writer's queue.
 */
export async function deleteDropped(
  { store }: { readonly store: OrderedStore },
  batch: StoreBatch,
  { descriptor, mergedSources }: ShardStore,
): Promise<void> {
  for (const source of mergedSources) deleteReplica(batch, source);
  const key = nodeKey(NODE_RECORDS.replica, descriptor.shard);
  const [stored] = await store.getMany([key]);
  const bytes = stored === undefined ? null : decodeRecord(key, stored);
  const isNewer = bytes !== null && decodeDescriptor(bytes).replica > descriptor.replica;
  if (!isNewer) deleteReplica(batch, descriptor.shard);
}
