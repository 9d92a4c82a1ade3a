/**
 * A replica's overlay and metadata cache keep the rules of its read path. The store is not compared with
 * them, because faults damage it and a read would change the run.
 */
import type { GroupId, NodeId } from '../../../src/shard/ids.js';
import type { ShardStore } from '../../../src/storage/store/shard-store.js';
import type { KeyRef } from '../../../src/storage/store/types.js';
import { memoryLayerProblem } from '../../support/read-layers.js';
import type { Applied } from '../node/observer.js';
import { assertInvariant, type Invariant } from './invariant.js';

const ENTRIES_PER_CHECK = 8;
const SAMPLED_KEYS = 32;

export class ReadLayers implements Invariant {
  readonly name = 'read layers';
  checks = 0;
  /** Recently written keys of any shard. Many have since been flushed, evicted or moved. */
  #sample: KeyRef[] = [];

  onApplied(node: NodeId, group: GroupId, { entry, machine }: Applied): void {
    if (entry.index % ENTRIES_PER_CHECK !== 0) return;
    const shard = machine.state as ShardStore;
    this.#sample = this.#sample.concat(shard.keys.dirty.slice(-2)).slice(-SAMPLED_KEYS);
    for (const ref of this.#sample) {
      this.checks++;
      const problem = memoryLayerProblem(shard, ref);
      assertInvariant(this.name, problem === null, () => {
        return `node ${node}, group ${group}, key ${JSON.stringify(ref.key)}: ${problem}`;
      });
    }
  }
}
