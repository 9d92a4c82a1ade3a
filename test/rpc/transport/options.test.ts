import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { defaultOptions } from '../../../src/config/options.js';
import { OPTION_SPECS } from '../../../src/config/specs.js';
import { evaluateConstraints } from '../../../src/config/validate.js';
import { transportLimits } from '../../../src/node/limits.js';
import {
  DEFAULT_TRANSPORT_LIMITS,
  OVERHEAD_BYTES,
  type TransportLimits,
} from '../../../src/rpc/transport/options.js';

function expectConsistent(limits: TransportLimits): void {
  for (const [name, value] of Object.entries(limits))
    expect(Number.isSafeInteger(value) && value > 0, name).toBe(true);
  const { targetEnvelopeBytes } = limits;
  expect(targetEnvelopeBytes + OVERHEAD_BYTES).toBeLessThanOrEqual(limits.maxEnvelopeBytes);
  expect(targetEnvelopeBytes).toBeLessThanOrEqual(limits.appendWindowBytes);
  expect(targetEnvelopeBytes).toBeLessThanOrEqual(limits.flowWindowBytes);
  expect(limits.appendBatchBytes).toBeLessThanOrEqual(targetEnvelopeBytes);
  expect(limits.appendWindowBytes).toBeLessThanOrEqual(limits.appendQueueBytes);
  expect(limits.maxEnvelopeBytes).toBeLessThanOrEqual(limits.callQueueBytes);
  expect(limits.backoffMinMs).toBeLessThanOrEqual(limits.backoffMaxMs);
}

const extremes = (spec: { min: number; default: number; max: number }) =>
  fc.constantFrom(spec.min, spec.default, spec.max);

test('the default limits are consistent', () => expectConsistent(DEFAULT_TRANSPORT_LIMITS));

test('every valid configuration gives consistent limits', async () => {
  const configurations = fc
    .record({
      snapshotBytesPerSecond: extremes(OPTION_SPECS.snapshotBytesPerSecond),
      keepaliveMs: extremes(OPTION_SPECS.keepaliveMs),
    })
    .map(defaultOptions)
    .filter((options) => evaluateConstraints(options).every(({ holds }) => holds));
  await fc.assert(
    fc.property(configurations, (options) => expectConsistent(transportLimits(options))),
  );
});
