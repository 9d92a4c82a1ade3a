/**
 * Wraps an `Environment` with injectable disk and clock faults. Used only with `--inject-faults`.
 */
import type { Environment } from '../environment.js';
import type { FaultBoard } from './board.js';
import { shiftedClock } from './clock.js';
import { faultyLogFs } from './log-fs.js';
import { faultyStore } from './store.js';

export function faultyEnvironment(environment: Environment, board: FaultBoard): Environment {
  return {
    ...environment,
    clock: shiftedClock(environment.clock, board),
    files: faultyLogFs(environment.files, board),
    openStore: async (dir, options) =>
      faultyStore(await environment.openStore(dir, options), board),
  };
}
