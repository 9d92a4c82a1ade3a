import { onTestFinished } from 'vitest';
import { SUPPORTED_VERSIONS } from '../../../src/api/cluster-versions.js';

/**
 * Lets the simulated nodes support one more cluster version until the current test ends, so that there
 * is a version to hold back. Call it before starting any node.
 */
export function simulateNextRelease(): void {
  SUPPORTED_VERSIONS.max++;
  onTestFinished(() => void SUPPORTED_VERSIONS.max--);
}
