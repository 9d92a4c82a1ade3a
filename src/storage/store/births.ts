/**
 * Children of splits on this node. A split makes the rows of one only if the node expects it: its
 * log has begun by then, so that no descriptor is ever durable before the log that belongs to it.
 * Where the child has state already, or must not live again, the split only narrows its parent.
 */
import type { GroupId } from '../../common/ids.js';
import type { Descriptor, Piece } from '../../common/shard/descriptor.js';
import type { StoreContext } from './context.js';
import { Counts } from './counts.js';
import { ShardRows } from './shard-rows.js';

export interface BirthsWiring {
  readonly context: () => StoreContext;
  readonly isHere: (group: GroupId) => boolean;
  readonly show: (shard: ShardRows) => void;
  readonly remove: (pieces: readonly Piece[]) => Promise<void>;
  readonly inBackground: (work: () => Promise<void>) => void;
}

export class Births {
  private readonly wiring: BirthsWiring;
  private readonly expected = new Set<GroupId>();

  constructor(wiring: BirthsWiring) {
    this.wiring = wiring;
  }

  expect(group: GroupId): void {
    this.expected.add(group);
  }

  /** The rows of a child, empty still; null: none are to be made. */
  bear(child: Descriptor, salt: number): ShardRows | null {
    const { context, isHere, show } = this.wiring;
    if (!this.expected.delete(child.shard) || isHere(child.shard)) return null;
    const shard = new ShardRows(context(), child, new Counts(), true, salt);
    show(shard);
    return shard;
  }

  /** All rows have changed hands; `heir` null: nobody has taken these pieces over. */
  onSplit(heir: ShardRows | null, pieces: readonly Piece[]): void {
    const { context, remove, inBackground } = this.wiring;
    if (heir === null) {
      inBackground(() => remove(pieces));
      return;
    }
    heir.markChanged(0);
    context().onPieces(heir);
    context().onWiped(heir);
  }
}
