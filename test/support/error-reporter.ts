import { ErrorReporter } from '../../src/cluster/error-reporter.js';
import { silentLogger } from '../../src/common/logging/logger.js';
import { manualClock } from './manual-clock.js';

/** Logs nothing. A failed assertion is thrown, which fails the test. */
export const silentErrors = (): ErrorReporter =>
  new ErrorReporter(manualClock(), silentLogger, (error) => {
    throw error;
  });
