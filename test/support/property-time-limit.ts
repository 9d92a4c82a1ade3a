/**
 * Shrinking a counterexample can outlast a test's timeout. The report would then lack the seed, and
 * the shrinking would slow down the worker's remaining tests.
 */
import fc from 'fast-check';

fc.configureGlobal({
  ...fc.readConfigureGlobal(),
  interruptAfterTimeLimit: 110_000,
  markInterruptAsFailure: true,
});
