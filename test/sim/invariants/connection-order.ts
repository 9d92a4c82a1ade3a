/**
 * The commands of a Redis connection take effect in the order sent, and none takes effect after an
 * earlier one of its pipeline has failed. See src/test-tools/verify/connection-order.ts.
 */
import { findReordered } from '../../../src/test-tools/verify/connection-order.js';
import { assertInvariant, type Invariant } from './invariant.js';

export class ConnectionOrder implements Invariant {
  readonly name = 'connection order';
  checks = 0;
  /** Pipelines that met a full disk, which rejects one command and lets the next ones run. */
  readonly exempt = new Set<number>();

  /** @param bitmaps - The values of the keys, read last to first. */
  onRead(bitmaps: readonly Uint8Array[]): void {
    this.checks++;
    const reordered = findReordered(bitmaps).filter((pipeline) => !this.exempt.has(pipeline));
    assertInvariant(
      this.name,
      reordered.length === 0,
      () => `a write of pipeline ${reordered} was visible without an earlier one`,
    );
  }
}
