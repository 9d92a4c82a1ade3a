/**
 * Moves each group that this node leads toward its desired placement, one membership change at a
 * time. It tracks no proposals, because the descriptor shows which changes were applied.
 */
import { META_GROUP, type MonoMs } from '../common/ids.js';
import type { Host } from './host.js';
import type { Replica } from './replica/replica.js';
import { nextStep, type Placement } from './steps.js';
import type { HostParts } from './types.js';

/** Polling interval when idle. During a move, the reconciler runs on every tick. */
const EVERY_MS = 200;

export class Reconciler {
  readonly #host: Host;
  readonly #parts: HostParts;
  #due: MonoMs;

  constructor(host: Host, parts: HostParts) {
    this.#host = host;
    this.#parts = parts;
    this.#due = parts.clock.monotonic();
  }

  /** Runs the reconciler on the next tick. */
  onNews(): void {
    this.#due = this.#parts.clock.monotonic();
  }

  onTick(): void {
    const now = this.#parts.clock.monotonic();
    if (now < this.#due) return;
    let busy = false;
    for (const replica of this.#host.replicas.values()) {
      if (!replica.leads || replica.silent) continue;
      const wanted = this.#host.wishes.members(replica.group);
      if (wanted === null) continue;
      this.#workOn(replica, wanted);
      // The metadata group always has a desired placement, even when nothing is moving.
      busy ||= replica.group !== META_GROUP;
    }
    this.#due = (busy ? now : now + EVERY_MS) as MonoMs;
  }

  #workOn(replica: Replica, wanted: readonly Placement[]): void {
    const { group, descriptor } = replica;
    const step = nextStep(wanted, {
      descriptor,
      progress: replica.view().progress,
      alive: (node) => this.#host.beats.alive(node),
    });
    if (step === null) return;
    const { change, placed } = step;
    const proposal = this.#host.changeMembers(group, change, placed);
    if (proposal.ok) this.#parts.say('membership change proposed', { group, change, placed });
  }
}
