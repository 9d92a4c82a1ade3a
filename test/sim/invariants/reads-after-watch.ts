/**
 * Even with broken leases, a read after WATCH sees nothing older than the WATCH, and sees the writes of its
 * own connection. It may miss other writes that follow the WATCH. The values are counters, which only grow.
 */
import { assertInvariant, type Invariant } from './invariant.js';

/** Values by key. */
export type Counters = Readonly<Record<string, number>>;

export class ReadsAfterWatch implements Invariant {
  readonly name = 'reads after WATCH';
  checks = 0;

  /** @param source - Says why the reads must have seen `minimums`. */
  onRead(values: Counters, minimums: Counters, source: string): void {
    this.checks++;
    for (const [key, value] of Object.entries(values)) {
      const minimum = minimums[key] ?? 0;
      assertInvariant(
        this.name,
        value >= minimum,
        () => `read ${value} from ${key}, which was ${minimum} ${source}`,
      );
    }
  }
}
