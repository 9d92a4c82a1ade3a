/** Every cross-option constraint holds for the defaults and detects a violation. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  MAX_BATCH_BYTES,
  MAX_FORWARDED_REPLY_BYTES,
  MAX_KEY_BYTES,
  MAX_REPLY_BYTES,
  MAX_REQUEST_BYTES,
  MAX_VALUE_BYTES,
} from '../../src/api/limits.js';
import type { IntRange } from '../../src/config/option-spec.js';
import { defaultOptions, deriveLimits, type Options } from '../../src/config/options.js';
import { OPTION_SPECS } from '../../src/config/specs.js';
import { evaluateConstraints } from '../../src/config/validate.js';
import { LOSS_DETECTION_WINDOW_BYTES } from '../../src/storage/store/batch-writer.js';

/** Allowance for a request's wire and WAL overhead: headers, request IDs and length prefixes. */
const FRAMING_BYTES = 64 * 1024;
const MIB = 1024 * 1024;

const VIOLATIONS: readonly (readonly [string, Partial<Options>])[] = [
  ['replicas is odd', { replicas: 2 }],
  ['electionMs is a multiple of 50', { electionMs: 1010 }],
  ['2 elections <= requestTimeoutMs', { requestTimeoutMs: 1900 }],
  ['writeStallBytes <= logBytesPerGroup', { logBytesPerGroup: MIB }],
  ['runtime + write buffers + smallest caches <= memory', { memory: 128 * MIB }],
];

describe('option constraints', () => {
  it('all hold with the defaults', () => {
    expect(evaluateConstraints(defaultOptions()).filter((constraint) => !constraint.holds)).toEqual(
      [],
    );
  });

  it.each(VIOLATIONS)('%s', (name, overrides) => {
    const violated = evaluateConstraints(defaultOptions(overrides)).filter(
      (constraint) => !constraint.holds,
    );
    expect(violated.map((constraint) => constraint.name)).toContain(name);
    for (const constraint of violated) expect(constraint.reason).not.toBe('');
  });

  it('each have a violation case', () => {
    const names = evaluateConstraints(defaultOptions()).map((constraint) => constraint.name);
    expect(names.sort()).toEqual(VIOLATIONS.map(([name]) => name).sort());
  });
});

it('derives consistent limits from any valid options', async () => {
  const within = ({ min, max }: IntRange) => fc.integer({ min, max });
  const configurations = fc.record({
    electionMs: within(OPTION_SPECS.electionMs),
    segmentBytes: within(OPTION_SPECS.segmentBytes),
    flushBytes: within(OPTION_SPECS.flushBytes),
    logBytesPerGroup: within(OPTION_SPECS.logBytesPerGroup),
    diskReserveBytes: within(OPTION_SPECS.diskReserveBytes),
  });
  await fc.assert(
    fc.property(configurations, (options) => {
      const limits = deriveLimits(defaultOptions(options));
      expect(limits.heartbeatMs % limits.tickMs).toBe(0);
      expect(5 * limits.heartbeatMs).toBeLessThanOrEqual(options.electionMs);
      expect(limits.maxBatchBytes).toBeLessThanOrEqual(limits.maxAppendBytes);
      expect(limits.maxBatchBytes).toBeLessThanOrEqual(limits.frameBytes);
      expect(limits.maxAppendBytes).toBeLessThanOrEqual(limits.maxInflightBytes);
      expect(2 * limits.frameBytes).toBeLessThanOrEqual(options.segmentBytes);
      expect(options.flushBytes).toBeLessThanOrEqual(limits.writeStallBytes);
      expect(options.logBytesPerGroup).toBeLessThanOrEqual(limits.snapshotLogBytes);
      // Otherwise a batch lost from LevelDB's two log files could go undetected.
      expect(2 * (limits.levelWriteBufferBytes + limits.writeStallBytes)).toBeLessThanOrEqual(
        LOSS_DETECTION_WINDOW_BYTES,
      );
    }),
  );
});

describe('fixed limits', () => {
  const largestItem = MAX_KEY_BYTES + MAX_VALUE_BYTES;

  it('fit the largest key and value in a request, and in a reply that can be forwarded', () => {
    expect(largestItem + FRAMING_BYTES).toBeLessThanOrEqual(MAX_REQUEST_BYTES);
    expect(largestItem).toBeLessThanOrEqual(MAX_REPLY_BYTES);
    expect(MAX_REPLY_BYTES).toBeLessThanOrEqual(MAX_FORWARDED_REPLY_BYTES);
  });

  it('fit the largest write batch wherever the largest request fits', () => {
    expect(MAX_BATCH_BYTES).toBeLessThan(MAX_REQUEST_BYTES + FRAMING_BYTES);
  });
});
