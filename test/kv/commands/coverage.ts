/** Records which commands a test file runs, to check that it covers its whole command family. */
import { expect, it } from 'vitest';
import type { CommandSpec } from '../../../src/common/commands/spec.js';
import { type Arg, Driver } from '../driver.js';

export interface CoverageTracker {
  /** Opens a driver on an empty shard. */
  open(slow?: boolean): Promise<Driver>;
  /** Registers a test that all these commands were run. Call it last. */
  coverage(specs: readonly CommandSpec[]): void;
}

export function trackCoverage(): CoverageTracker {
  const exercised = new Set<string>();
  return {
    async open(slow = false) {
      const driver = await Driver.open();
      driver.state.slow = slow;
      const write = driver.write.bind(driver);
      const read = driver.read.bind(driver);
      driver.write = (name: string, ...args: Arg[]) => {
        exercised.add(name);
        return write(name, ...args);
      };
      driver.read = (name: string, ...args: Arg[]) => {
        exercised.add(name);
        return read(name, ...args);
      };
      return driver;
    },
    coverage(specs) {
      it('covers every command in the family', () => {
        const missing = specs.map((spec) => spec.name).filter((name) => !exercised.has(name));
        expect(missing).toEqual([]);
      });
    },
  };
}
