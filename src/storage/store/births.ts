/**
 * Children of splits on this node. A split makes the rows of one only if the node expects it: its
 * log has begun by then, so that no descriptor is ever durable before the log that belongs to it.
 * Where the child has state already, or must not live again, the split only narrows its parent.
 */
import type { GroupId } from '../../common/ids.js';
import type { Descriptor, Span } from '../../common/shard/descriptor.js';
import type { StoreContext } from './context.js';
import { BucketCounters } from './counts.js';
import { ShardStore } from './shard-rows.js';

export interface SplitChildrenDeps {
  readonly context: () => StoreContext;
  readonly hasReplica: (group: GroupId) => boolean;
  readonly register: (shard: ShardStore) => void;
  readonly remove: (spans: readonly Span[]) => Promise<void>;
  readonly runInBackground: (work: () => Promise<void>) => void;
}

export class SplitChildren {
  private readonly deps: SplitChildrenDeps;
  private readonly expected = new Set<GroupId>();

  constructor(deps: SplitChildrenDeps) {
    this.deps = deps;
  }

  expect(group: GroupId): void {
    this.expected.add(group);
  }

  /** The rows of a child, empty still; null: none are to be made. */
  createSplitChild(child: Descriptor, salt: number): ShardStore | null {
    const { context, hasReplica, register } = this.deps;
    if (!this.expected.delete(child.shard) || hasReplica(child.shard)) return null;
    const shard = new ShardStore(context(), child, new BucketCounters(), true, salt);
    register(shard);
    return shard;
  }

  /** All rows have changed hands; `heir` null: nobody has taken these pieces over. */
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
