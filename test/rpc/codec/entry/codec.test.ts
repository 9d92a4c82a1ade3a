import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { RkvError } from '../../../../src/common/errors.js';
import type { EpochMs } from '../../../../src/common/ids.js';
import { epoch } from '../../../../src/common/ids.js';
import type { Reply } from '../../../../src/common/reply.js';
import { decodeConfig, decodeEntry, encodeEntry } from '../../../../src/rpc/codec/entry/codec.js';
import { decodeReply, encodeReply } from '../../../../src/rpc/codec/entry/reply.js';
import { ENTRY_VERSION, type EntryPayload } from '../../../../src/rpc/codec/entry/types.js';
import { UnknownEntryError } from '../../../../src/rpc/codec/entry/unknown.js';
import { payload, plain, reply } from './arbitraries.js';

/** Fails if `run` throws anything other than `UnknownEntryError` or `CORRUPT`. */
function allowDecodeErrors(run: () => unknown): void {
  try {
    run();
  } catch (error) {
    if (error instanceof UnknownEntryError) return;
    if (error instanceof RkvError && error.code === 'CORRUPT') return;
    throw error;
  }
}

const setBatch = (sequence: number): EntryPayload => ({
  kind: 'commands',
  timestamp: 1_700_000_000_000 as EpochMs,
  commands: Array.from({ length: 64 }, () => ({
    command: { code: 2, database: 0, args: [Buffer.alloc(10, 1), Buffer.alloc(100, 2)] },
    requestId: {
      session: 'x'.repeat(16),
      sequence,
      ackWatermark: sequence,
      firstAttemptAt: 1_700_000_000_000 as EpochMs,
    },
    rangeEpoch: epoch(1),
  })),
});

describe('entry codec', () => {
  it('round-trips', () => {
    fc.assert(
      fc.property(payload, (value) => {
        expect(plain(decodeEntry(encodeEntry(value)))).toEqual(plain(value));
      }),
      { numRuns: 500 },
    );
  });

  it('rejects truncated input and trailing bytes', () => {
    fc.assert(
      fc.property(payload, (value) => {
        const bytes = encodeEntry(value);
        for (let length = 0; length < bytes.length; length++) {
          expect(() => decodeEntry(bytes.subarray(0, length))).toThrow();
          allowDecodeErrors(() => decodeEntry(bytes.subarray(0, length)));
        }
        expect(() => decodeEntry(Buffer.concat([bytes, Buffer.of(0)]))).toThrow(RkvError);
      }),
      { numRuns: 100 },
    );
  });

  it('throws only decoding errors on random input', () => {
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 80 }), fc.integer({ min: 0, max: 9 }), (tail, kind) =>
        allowDecodeErrors(() => decodeEntry(Buffer.concat([Buffer.of(ENTRY_VERSION, kind), tail]))),
      ),
      { numRuns: 2000 },
    );
  });

  it('allocates nothing from a declared length', () => {
    const oversizedList = Buffer.from([ENTRY_VERSION, 7, 0, 0xff, 0xff, 0xff, 0xff, 0x0f]);
    expect(() => decodeEntry(oversizedList)).toThrow(/list length exceeds/);
  });

  it('stops at a newer version and at an unknown kind', () => {
    const bytes = encodeEntry({ kind: 'time', timestamp: 5 as EpochMs });
    const newer = Buffer.from(bytes);
    newer[0] = ENTRY_VERSION + 1;
    expect(() => decodeEntry(newer)).toThrow(UnknownEntryError);
    const unknown = Buffer.from(bytes);
    unknown[1] = 99;
    expect(() => decodeEntry(unknown)).toThrow(UnknownEntryError);
  });

  it('decodes an empty config entry as leaving the joint configuration', () => {
    expect(decodeConfig(Buffer.alloc(0))).toEqual({
      kind: 'config',
      change: { kind: 'leave' },
      placed: [],
    });
    expect(() => decodeConfig(encodeEntry({ kind: 'time', timestamp: 1 as EpochMs }))).toThrow(
      RkvError,
    );
  });

  it('writes each session ID once per entry', () => {
    const bytes = encodeEntry(setBatch(7));
    expect(bytes.length).toBeLessThan(64 * (10 + 100 + 16));
    const decoded = decodeEntry(bytes) as Extract<EntryPayload, { kind: 'commands' }>;
    expect(decoded.commands).toHaveLength(64);
    expect(plain(decoded)).toEqual(plain(setBatch(7)));
  });

  it('recovers after a failed encode', () => {
    expect(() => encodeEntry(setBatch(-1))).toThrow(RangeError);
    expect(plain(decodeEntry(encodeEntry(setBatch(3))))).toEqual(plain(setBatch(3)));
  });

  it('decodes byte strings as views into the entry', () => {
    const bytes = encodeEntry(setBatch(1));
    const decoded = decodeEntry(bytes) as Extract<EntryPayload, { kind: 'commands' }>;
    expect(decoded.commands[0]?.command.args[1]?.buffer).toBe(bytes.buffer);
  });
});

describe('reply codec', () => {
  it('round-trips', () => {
    fc.assert(
      fc.property(reply, (value) => {
        expect(plain(decodeReply(encodeReply(value)))).toEqual(plain(value));
      }),
      { numRuns: 500 },
    );
  });

  it('rejects deep nesting, unknown tags and newer versions', () => {
    let deep: Reply = { kind: 'null' };
    for (let i = 0; i < 20; i++) deep = { kind: 'list', items: [deep] };
    const bytes = encodeReply(deep);
    expect(() => decodeReply(bytes)).toThrow(RkvError);
    expect(() => decodeReply(Buffer.of(1, 200))).toThrow(UnknownEntryError);
    expect(() => decodeReply(Buffer.of(9, 0))).toThrow(UnknownEntryError);
  });
});
