/**
 * Replicas that have applied the same index hold the same state.
 * Source: Schneider 1990, "Implementing fault-tolerant services using the state machine approach",
 * section 2 (determinism).
 */
import type { GroupId, NodeId } from '../../../src/common/ids.js';
import type { Applied } from '../node/observer.js';
import { type Invariant, mustHold } from './invariant.js';

/** Compare digests at this index interval, and whenever the node itself computes one. */
const EVERY = 32;

export class EqualDigests implements Invariant {
  readonly name = 'equal digests';
  checks = 0;
  readonly #digests = new Map<string, { readonly digest: string; readonly node: NodeId }>();

  onApplied(node: NodeId, group: GroupId, { entry, result, machine }: Applied): void {
    const taken = result.digest ?? (entry.index % EVERY === 0 ? machine.state.digest() : null);
    if (taken !== null) this.see(node, group, entry.index, taken);
  }

  see(node: NodeId, group: GroupId, index: number, digest: string): void {
    const place = `${group}/${index}`;
    const known = this.#digests.get(place);
    if (known === undefined) {
      this.#digests.set(place, { digest, node });
      return;
    }
    this.checks++;
    mustHold(this.name, known.digest === digest, () => {
      return `at group/index ${place}: node ${known.node} ${known.digest}, node ${node} ${digest}`;
    });
  }
}
