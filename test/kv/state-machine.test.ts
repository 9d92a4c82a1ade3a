import { describe, expect, it } from 'vitest';
import { AssertionError } from '../../src/common/assert.js';
import { RkvError } from '../../src/common/errors.js';
import type { EpochMs } from '../../src/common/time.js';
import { UnknownEntryError } from '../../src/kv/entry/errors.js';
import { ENTRY_VERSION } from '../../src/kv/entry/types.js';
import type { MetadataApplier } from '../../src/kv/state-machine.js';
import type { LogIndex, NodeId, ReplicaId, ShardId, Term } from '../../src/shard/ids.js';
import { createPrepareMergeRequest } from '../../src/shard/merge.js';
import { at, bytes, command, Driver } from './driver.js';

const oneWrite = async (driver: Driver) =>
  driver.entry((await driver.propose(command('set', 'k', 'v'))).payload);

describe('apply', () => {
  it('keeps index, term, revision and time in the descriptor', async () => {
    const driver = await Driver.open();
    driver.term = 3 as Term;
    await driver.applyEntry(await oneWrite(driver));
    expect(driver.state.descriptor).toMatchObject({
      applied: { index: 1, term: 3 },
      revision: 1,
      clusterTime: driver.time,
    });
  });

  it('applies no-op, config, digest and leave-joint entries', async () => {
    const driver = await Driver.open();
    const noop = { index: driver.next, term: driver.term, kind: 'noop' as const, bytes: bytes('') };
    expect(await driver.applyEntry(noop)).toEqual({ payload: null });
    const payload = {
      kind: 'config' as const,
      change: { kind: 'leave' as const },
      placed: [{ replica: 4 as ReplicaId, node: 2 as NodeId }],
    };
    expect(await driver.apply(payload, 'config')).toEqual({ payload });
    const leave = {
      index: driver.next,
      term: driver.term,
      kind: 'config' as const,
      bytes: bytes(''),
    };
    expect((await driver.applyEntry(leave)).payload).toEqual({ ...payload, placed: [] });
    await driver.applyEntry(await oneWrite(driver));
    const digest = await driver.apply({ kind: 'digest', timestamp: at(driver.time) });
    expect(digest.digest).toBe(driver.state.digest());
    expect(digest.digest).not.toBe('0');
    expect(driver.state.descriptor.applied.index).toBe(5);
  });

  it('refuses entries out of order', async () => {
    const driver = await Driver.open();
    const entry = await oneWrite(driver);
    await expect(driver.applyEntry({ ...entry, index: 2 as LogIndex })).rejects.toThrow(
      AssertionError,
    );
    await driver.applyEntry(entry);
    await expect(driver.applyEntry(entry)).rejects.toThrow(AssertionError);
  });

  it('uses a pre-decoded payload without reading the bytes', async () => {
    const driver = await Driver.open();
    const payload = { kind: 'time' as const, timestamp: at(driver.time) };
    const entry = { ...driver.entry(payload), bytes: bytes('not looked at'), payload };
    expect((await driver.applyEntry(entry)).payload).toBe(payload);
  });

  it('throws on entries from a newer build and on corrupt entries', async () => {
    const driver = await Driver.open();
    const entry = await oneWrite(driver);
    const newer = Buffer.from(entry.bytes);
    newer[0] = ENTRY_VERSION + 1;
    expect(() => driver.machine.prefetch({ ...entry, bytes: newer })).toThrow(UnknownEntryError);
    expect(() => driver.machine.prefetch({ ...entry, bytes: entry.bytes.subarray(0, 2) })).toThrow(
      RkvError,
    );
    expect(driver.state.descriptor.applied.index).toBe(0);
  });

  it('changes only the applied index of a frozen shard, until the same attempt releases it', async () => {
    const driver = await Driver.open();
    const request = createPrepareMergeRequest(driver.state.descriptor, {
      step: 'freeze',
      attempt: 2,
      partner: 2 as ShardId,
    })!;
    await driver.apply({ kind: 'mergeStep', timestamp: at(driver.time), request });
    const frozen = structuredClone(driver.state.descriptor);
    const release = (attempt: number) =>
      driver.apply({
        kind: 'mergeStep',
        timestamp: at(driver.time),
        request: { step: 'release', attempt },
      });
    driver.time += 3_600_000;
    const requestId = driver.nextRequestId();
    expect(await driver.send(command('incr', 'n'), requestId)).toBe('moved');
    await driver.advance();
    await release(1);
    expect(driver.state.descriptor).toEqual({ ...frozen, applied: { index: 3, term: 1 } });
    await release(2);
    expect(await driver.send(command('incr', 'n'), requestId)).toBe('1');
  });
});

describe('metadata entries', () => {
  const applier: MetadataApplier = {
    apply(payload, { time, index, state }) {
      state.putRecord('clusterMetadata', 0, 'last', payload, false);
      return bytes(`${Buffer.from(payload).toString('latin1')} at ${time} #${index}`);
    },
  };

  it('are passed to the applier with the log time and index', async () => {
    const driver = await Driver.open({
      descriptor: { shard: 0 as ShardId },
      machine: { meta: applier },
    });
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
    for await (const record of driver.state.records('clusterMetadata')) records.push(record.key);
    expect(records).toEqual(['last']);
  });

  it('are rejected by a data shard', async () => {
    const driver = await Driver.open();
    await expect(
      driver.apply({ kind: 'meta', timestamp: 7 as EpochMs, commands: [bytes('a')] }),
    ).rejects.toThrow(AssertionError);
  });
});
