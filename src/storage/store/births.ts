/**
 * Children of splits on this node. A split makes the rows of one only if the node expects it: its
 * log has begun by then, so that no descriptor is ever durable before the log that belongs to it.
 * Where the child has state already, or must not live again, the split only narrows its parent.
 */
import type { GroupId } from '../../common/ids.js';
import type { Descriptor, Span } from '../../common/shard/descriptor.js';
import { BucketCounters } from './counts.js';
import { ShardStore, type ShardStoreContext } from './shard-rows.js';

interface SplitChildrenDeps {
  readonly context: () => ShardStoreContext;
  readonly hasReplica: (group: GroupId) => boolean;
  readonly register: (shard: ShardStore) => void;
  readonly remove: (spans: readonly Span[]) => Promise<void>;
  readonly runInBackground: (work: () => Promise<void>) => void;
}

/**
 * Creates the local state of split children.
 *
 * A child is created only if it was announced with `expect` after its WAL was initialized, so a
 * descriptor never becomes durable before its log. If the child already has state here or has been
 * removed, the split only shrinks the parent.
 */
class SplitChildren {
  private readonly deps: SplitChildrenDeps;
  private readonly expected = new Set<GroupId>();

  constructor(deps: SplitChildrenDeps) {
    this.deps = deps;
  }

  expect(group: GroupId): void {
    this.expected.add(group);
  }

  /** Creates the child's empty store, or returns null if this node must not create it. */
  createSplitChild(child: Descriptor, salt: number): ShardStore | null {
    const { context, hasReplica, register } = this.deps;
    if (!this.expected.delete(child.shard) || hasReplica(child.shard)) return null;
    const shard = new ShardStore(context(), child, new BucketCounters(), true, salt);
    register(shard);
    return shard;
  }

  /** Called after the buckets have been transferred. Without a child, their spans are deleted. */
  onSplit(child: ShardStore | null, spans: readonly Span[]): void {
    const { context, remove, runInBackground } = this.deps;
    if (child === null) {
      runInBackground(() => remove(spans));
      return;
    }
    child.markChanged(0);
    context().onSpansChanged(child);
    context().onCleared(child);
  }
}
