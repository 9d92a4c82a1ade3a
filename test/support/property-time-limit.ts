/**
 * Shrinking a counterexample can outlast a test's timeout. The report would then lack the seed, and
 * the shrinking would slow down the worker's remaining tests.
 */
import * as fc from 'fast-check';

// A worker runs this file again for each test file, but loads fast-check once.
const INSTALLED = Symbol.for('rkv.propertyTimeLimit');
if (!(INSTALLED in globalThis)) {
  fc.installGlobalPlugin(fc.interruptAfterTimeLimit(110_000, { failOnInterrupt: true }));
  Reflect.set(globalThis, INSTALLED, true);
}
