/**
 * Wraps an `Environment` with injectable disk and clock faults. Used only with `--inject-faults`.
 */
import type { Environment } from '../environment.js';
import type { FaultInjector } from './board.js';
import { shiftedClock } from './clock.js';
import { faultyLogFs } from './log-fs.js';
import { faultyStore } from './store.js';

export function faultyEnvironment(environment: Environment, injector: FaultInjector): Environment {
  return {
    ...environment,
    clock: shiftedClock(environment.clock, injector),
    files: faultyLogFs(environment.files, injector),
    openStore: async (dir, options) =>
      faultyStore(await environment.openStore(dir, options), injector),
  };
}
