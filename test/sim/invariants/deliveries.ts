/**
 * Pushes and pops of Redis clients take effect at most once, although they have no request ID. A
 * repeated push delivers an element twice, and a repeated pop loses one.
 */
import type { HistoryResult } from '../../../src/test-tools/verify/history.js';
import { assertInvariant, type Invariant } from './invariant.js';

export class Deliveries implements Invariant {
  readonly name = 'delivered once';
  checks = 0;
  /** The outcome of each element's push. */
  readonly pushes = new Map<string, HistoryResult>();
  /** The elements that were popped, or were still queued at the end. */
  readonly delivered: string[] = [];
  /** Each pop with an unknown outcome explains one missing element. */
  unknownPops = 0;

  /** Call after the queues have been read for the last time. */
  check(): void {
    const seen = new Set<string>();
    for (const element of this.delivered) {
      this.checks++;
      assertInvariant(this.name, !seen.has(element), () => `${element} was delivered twice`);
      const isPushed = (this.pushes.get(element) ?? 'refused') !== 'refused';
      assertInvariant(this.name, isPushed, () => `${element} was delivered, but not accepted`);
      seen.add(element);
    }
    const missing = [...this.pushes].flatMap(([element, result]) =>
      result === 'ok' && !seen.has(element) ? [element] : [],
    );
    assertInvariant(
      this.name,
      missing.length <= this.unknownPops,
      () => `${missing} are missing, but only ${this.unknownPops} pops have an unknown outcome`,
    );
  }
}
