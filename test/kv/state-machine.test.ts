import { describe, expect, it } from 'vitest';
import { AssertionError } from '../../src/common/assert.js';
import { RkvError } from '../../src/common/errors.js';
import type { Epoch, EpochMs, LogIndex, NodeId, ReplicaId, Term } from '../../src/common/ids.js';
import type { MetadataApplier } from '../../src/kv/state-machine-types.js';
import { ENTRY_VERSION } from '../../src/rpc/codec/entry/types.js';
import { UnknownEntryError } from '../../src/rpc/codec/entry/unknown.js';
import { at, bytes, command, Driver } from './driver.js';

const oneWrite = (driver: Driver) =>
  driver.entry({
    kind: 'commands',
    timestamp: at(driver.time),
    commands: [
      {
        command: command('set', 'k', 'v'),
        requestId: driver.nextRequestId(),
        rangeEpoch: 1 as Epoch,
      },
    ],
  });

describe('apply', () => {
  it('keeps index, term, revision and time in the descriptor', async () => {
    const driver = await Driver.open();
    driver.term = 3 as Term;
    await driver.applyEntry(oneWrite(driver));
    expect(driver.state.descriptor).toMatchObject({
      applied: { index: 1, term: 3 },
      revision: 1,
      clusterTime: driver.time,
    });
  });

  it('applies no-op, config, digest and leave-joint entries', async () => {
    const driver = await Driver.open();
    const noop = { index: driver.next, term: driver.term, kind: 'noop' as const, bytes: bytes('') };
    expect(await driver.applyEntry(noop)).toEqual({ outcomes: [], payload: null });
    const payload = {
      kind: 'config' as const,
      change: { kind: 'leave' as const },
      placed: [{ replica: 4 as ReplicaId, node: 2 as NodeId }],
    };
    expect(await driver.apply(payload, 'config')).toEqual({ outcomes: [], payload });
    const leave = {
      index: driver.next,
      term: driver.term,
      kind: 'config' as const,
      bytes: bytes(''),
    };
    expect((await driver.applyEntry(leave)).payload).toEqual({ ...payload, placed: [] });
    await driver.applyEntry(oneWrite(driver));
    const digest = await driver.apply({ kind: 'digest', timestamp: at(driver.time) });
    expect(digest.digest).toBe(driver.state.digest());
    expect(digest.digest).not.toBe('0');
    expect(driver.state.descriptor.applied.index).toBe(5);
  });

  it('refuses entries out of order', async () => {
    const driver = await Driver.open();
    const entry = oneWrite(driver);
    await expect(driver.applyEntry({ ...entry, index: 2 as LogIndex })).rejects.toThrow(
      AssertionError,
    );
    await driver.applyEntry(entry);
    await expect(driver.applyEntry(entry)).rejects.toThrow(AssertionError);
  });

  it('asserts that records were prefetched', async () => {
    const driver = await Driver.open();
    expect(() => driver.machine.apply(oneWrite(driver))).toThrow(AssertionError);
    const warm = await Driver.open({ cold: false });
    expect(warm.machine.apply(oneWrite(warm)).outcomes).toHaveLength(1);
  });

  it('uses a pre-decoded payload without reading the bytes', async () => {
    const driver = await Driver.open();
    const payload = { kind: 'time' as const, timestamp: at(driver.time) };
    const entry = { ...driver.entry(payload), bytes: bytes('not looked at'), payload };
    expect((await driver.applyEntry(entry)).payload).toBe(payload);
  });

  it('throws on entries from a newer build and on corrupt entries', async () => {
    const driver = await Driver.open();
    const entry = oneWrite(driver);
    const newer = Buffer.from(entry.bytes);
    newer[0] = ENTRY_VERSION + 1;
    expect(() => driver.machine.prefetch({ ...entry, bytes: newer })).toThrow(UnknownEntryError);
    const unknown = driver.entry({
      kind: 'commands',
      timestamp: at(driver.time),
      commands: [
        {
          command: { code: 250, database: 0, args: [] },
          requestId: driver.nextRequestId(),
          rangeEpoch: 1 as Epoch,
        },
      ],
    });
    expect(() => driver.machine.prefetch(unknown)).toThrow(UnknownEntryError);
    expect(() => driver.machine.prefetch({ ...entry, bytes: bytes('\x02\x01') })).toThrow(RkvError);
    expect(driver.state.descriptor.applied.index).toBe(0);
  });

  it('applies several entries prefetched together', async () => {
    const driver = await Driver.open();
    const first = oneWrite(driver);
    const second = { ...first, index: 2 as LogIndex };
    await driver.machine.prefetch(first);
    await driver.machine.prefetch(second);
    driver.machine.apply(first);
    expect(driver.state.pins).toBe(1);
    driver.machine.apply(second);
    expect(driver.state.pins).toBe(0);
  });
});

describe('metadata entries', () => {
  const applier: MetadataApplier = {
    apply(payload, { time, index, state }) {
      state.putRecord('m', 0, 'last', payload, false);
      return bytes(`${Buffer.from(payload).toString('latin1')} at ${time} #${index}`);
    },
  };

  it('are passed to the applier with the log time and index', async () => {
    const driver = await Driver.open({ machine: { meta: applier } });
    const applied = await driver.apply({
      kind: 'meta',
      timestamp: 7 as EpochMs,
      commands: [bytes('a'), bytes('b')],
    });
    expect(applied.metadataReplies?.map((reply) => Buffer.from(reply).toString())).toEqual([
      'a at 7 #1',
      'b at 7 #1',
    ]);
    const records = [];
    for await (const record of driver.state.records('m')) records.push(record.key);
    expect(records).toEqual(['last']);
  });

  it('are rejected by a data shard', async () => {
    const driver = await Driver.open();
    await expect(
      driver.apply({ kind: 'meta', timestamp: 7 as EpochMs, commands: [bytes('a')] }),
    ).rejects.toThrow(AssertionError);
  });
});
