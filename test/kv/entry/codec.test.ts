import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { MAX_REPLY_DEPTH, type Reply } from '../../../src/api/reply.js';
import { RkvError } from '../../../src/common/errors.js';
import type { EpochMs } from '../../../src/common/time.js';
import { decodeConfig, decodeEntry, encodeEntry } from '../../../src/kv/entry/codec.js';
import { UnknownEntryError } from '../../../src/kv/entry/errors.js';
import { decodeReply, encodeReply } from '../../../src/kv/entry/reply.js';
import { ENTRY_VERSION, type EntryPayload } from '../../../src/kv/entry/types.js';
import { batchBytes } from '../../../src/kv/entry/write-batch.js';
import { revision } from '../../../src/shard/ids.js';
import { batch, payload, plain, reply } from './arbitraries.js';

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
  kind: 'writes',
  timestamp: 1_700_000_000_000 as EpochMs,
  batches: Array.from({ length: 64 }, () => ({
    writes: [
      {
        bucket: 0,
        database: 0,
        key: 'k'.repeat(10),
        type: 1,
        expiresAt: null,
        value: Buffer.alloc(100, 2),
        patches: null,
        tree: null,
        treeMoved: false,
      },
    ],
    requestId: {
      session: 'x'.repeat(16),
      sequence,
      ackWatermark: sequence,
      firstAttemptAt: 1_700_000_000_000 as EpochMs,
    },
    revision: revision(1),
    replies: [{ bucket: 0, reply: 'OK' }],
    clears: [],
  })),
});

describe('entry codec', () => {
  it('round-trips', async () => {
    await fc.assert(
      fc.property(payload, (value) => {
        expect(plain(decodeEntry(encodeEntry(value)))).toEqual(plain(value));
      }),
      { numRuns: 500 },
    );
  });

  it('rejects truncated input and trailing bytes', async () => {
    await fc.assert(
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

  it('throws only decoding errors on random input', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 80 }), fc.integer({ min: 0, max: 12 }), (tail, kind) =>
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
    expect(bytes.length).toBeLessThan(64 * (10 + 100 + 24));
    const decoded = decodeEntry(bytes) as Extract<EntryPayload, { kind: 'writes' }>;
    expect(decoded.batches).toHaveLength(64);
    expect(plain(decoded)).toEqual(plain(setBatch(7)));
  });

  it('never exceeds the estimated size of a batch', async () => {
    await fc.assert(
      fc.property(batch(['s'.repeat(16)]), (value) => {
        const bytes = encodeEntry({ kind: 'writes', timestamp: 0 as EpochMs, batches: [value] });
        expect(bytes.length).toBeLessThanOrEqual(batchBytes(value));
      }),
    );
  });

  it('recovers after a failed encode', () => {
    expect(() => encodeEntry(setBatch(-1))).toThrow(RangeError);
    expect(plain(decodeEntry(encodeEntry(setBatch(3))))).toEqual(plain(setBatch(3)));
  });

  it('decodes byte strings as views into the entry', () => {
    const bytes = encodeEntry(setBatch(1));
    const decoded = decodeEntry(bytes) as Extract<EntryPayload, { kind: 'writes' }>;
    expect(decoded.batches[0]?.writes[0]?.value.buffer).toBe(bytes.buffer);
  });
});

describe('reply codec', () => {
  it('round-trips', async () => {
    await fc.assert(
      fc.property(reply, (value) => {
        expect(plain(decodeReply(encodeReply(value)))).toEqual(plain(value));
      }),
      { numRuns: 500 },
    );
  });

  it('rejects deep nesting, unknown tags and newer versions', () => {
    let deep: Reply = null;
    for (let i = 0; i <= 2 * MAX_REPLY_DEPTH; i++) deep = [deep];
    const bytes = encodeReply(deep);
    expect(() => decodeReply(bytes)).toThrow(RkvError);
    expect(() => decodeReply(Buffer.of(bytes[0]!, 200))).toThrow(UnknownEntryError);
    expect(() => decodeReply(Buffer.of(9, 0))).toThrow(UnknownEntryError);
  });
});
