/** The online invariant checkers used by scenarios. */

import { AcknowledgedIsDurable } from '../invariants/acknowledged-is-durable.js';
import { AtMostOnce } from '../invariants/at-most-once.js';
import { ElectionSafety } from '../invariants/election-safety.js';
import { EqualDigests } from '../invariants/equal-digests.js';
import { LeaderCompleteness } from '../invariants/leader-completeness.js';
import { LogMatching } from '../invariants/log-matching.js';
import { Monotonicity } from '../invariants/monotonicity.js';
import { SlotsOwnedOnce } from '../invariants/slots-owned-once.js';
import { StateMachineSafety } from '../invariants/state-machine-safety.js';
import { LogMirror } from '../node/log-mirror.js';
import type { Watcher } from '../node/observer.js';
import type { Outcome } from '../workload/client.js';

export class ScenarioInvariants {
  readonly watchers: readonly Watcher[];
  readonly #acknowledged: AcknowledgedIsDurable;

  /** @param onDisk - Whether these WAL bytes would survive a power cut on the node now. */
  constructor(onDisk: (node: number, bytes: Uint8Array) => boolean) {
    const mirror = new LogMirror();
    this.#acknowledged = new AcknowledgedIsDurable({ mirror, onDisk });
    this.watchers = [
      // The durability check must see a restored log before the mirror resets to it.
      this.#acknowledged,
      mirror,
      new ElectionSafety(),
      new LogMatching(mirror),
      new LeaderCompleteness(mirror),
      new StateMachineSafety(),
      new Monotonicity(),
      new EqualDigests(),
      new AtMostOnce(),
      new SlotsOwnedOnce(),
    ];
  }

  onAcknowledged(outcome: Pick<Outcome, 'result' | 'requestId' | 'client'>): void {
    this.#acknowledged.onOutcome(outcome);
  }
}
