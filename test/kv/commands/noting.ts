/** Records which commands a test file runs, to check that it covers its whole command family. */
import { expect, it } from 'vitest';
import type { CommandSpec } from '../../../src/common/commands/spec.js';
import { type Arg, Driver } from '../driver.js';

export interface Noting {
  /** Opens a driver on an empty shard. */
  open(slow?: boolean): Promise<Driver>;
  /** Registers a test that all these commands were run. Call it last. */
  coverage(rows: readonly CommandSpec[]): void;
}

export function noting(): Noting {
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
    coverage(rows) {
      it('covers every command in the family', () => {
        const left = rows.map((row) => row.name).filter((name) => !exercised.has(name));
        expect(left).toEqual([]);
      });
    },
  };
}
