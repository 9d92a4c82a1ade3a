import { describe, expect, it } from 'vitest';
import type { Reply } from '../../../src/api/reply.js';
import { RkvError } from '../../../src/common/errors.js';
import { historyLine, Ledger } from '../../../src/test-tools/bench/history.js';
import type { Operation } from '../../../src/test-tools/bench/load.js';
import {
  createValueGenerator,
  newRunId,
  parseWriteId,
} from '../../../src/test-tools/bench/workload.js';

const written: Reply = 'OK';
const value = createValueGenerator(32, 1, 'test');

const write = (
  id: number,
  callUs: number,
  returnUs: number,
  reply: Operation['reply'] = written,
): Operation => ({ client: 0, kind: 'set', key: 5, id, callUs, returnUs, reply });

describe('values', () => {
  it('contain their write ID', () => {
    expect(value(123)).toHaveLength(32);
    expect(parseWriteId(value(123), 'test')).toBe(123);
    expect(parseWriteId(Buffer.from('hello'), 'test')).toBeNull();
    expect(parseWriteId(Buffer.from('test:'), 'test')).toBeNull();
    expect(parseWriteId(new Uint8Array(0), 'test')).toBeNull();
  });

  it('from another run are not recognized', () => {
    expect(parseWriteId(createValueGenerator(32, 1, 'more')(123), 'test')).toBeNull();
    expect(newRunId()).toHaveLength(4);
    expect(newRunId()).not.toBe(newRunId());
  });

  it('may be shorter than the ID header', () => {
    for (const bytes of [1, 4, 5])
      expect(createValueGenerator(bytes, 1, 'test')(123)).toHaveLength(bytes);
  });
});

describe('Ledger', () => {
  const ledgerWith = (...operations: Operation[]): Ledger => {
    const ledger = new Ledger('test');
    for (const operation of operations) ledger.record(operation);
    return ledger;
  };

  it('accepts a write that failed on a quarantined replica, since it may have been applied', () => {
    const ledger = ledgerWith(
      write(1, 0, 10),
      write(2, 20, 30, new RkvError('QUARANTINED', 'why')),
    );
    expect(ledger.check(5, value(2))).toBeNull();
    const refused = ledgerWith(write(1, 0, 10), write(2, 20, 30, new RkvError('FULL', 'why')));
    expect(refused.check(5, value(2))?.why).toContain('never wrote');
  });

  it('accepts only the last of two sequential writes', () => {
    const ledger = ledgerWith(write(1, 0, 10), write(2, 20, 30));
    expect(ledger.acknowledged).toBe(2);
    expect(ledger.keys()).toEqual([5]);
    expect(ledger.check(5, value(2))).toBeNull();
    expect(ledger.check(5, value(1))?.why).toContain('older write 1');
    expect(ledger.check(5, null)?.why).toContain('the key is missing');
    expect(ledger.check(5, Buffer.from('?'))?.why).toContain('foreign');
    expect(ledger.check(5, value(3))?.why).toContain('never wrote');
  });

  it('accepts either of two concurrent writes', () => {
    const ledger = ledgerWith(write(1, 0, 25), write(2, 20, 30));
    expect(ledger.check(5, value(1))).toBeNull();
    expect(ledger.check(5, value(2))).toBeNull();
  });

  it('accepts a late write with an unknown outcome, but never a rejected one', () => {
    const unknown = new RkvError('OUTCOME_UNKNOWN', 'late');
    const refused = new RkvError('NO_LEADER', 'none');
    const ledger = ledgerWith(write(1, 0, 5, unknown), write(2, 10, 20), write(3, 11, 12, refused));
    expect(ledger.acknowledged).toBe(1);
    expect(ledger.check(5, value(1))).toBeNull();
    expect(ledger.check(5, value(3))?.why).toContain('never wrote');
  });

  it('ignores keys without an acknowledged write', () => {
    expect(ledgerWith(write(1, 0, 5, new RkvError('NO_LEADER', 'none'))).check(5, null)).toBeNull();
  });
});

describe('historyLine', () => {
  it('uses the history file format', () => {
    expect(JSON.parse(historyLine(write(7, 1.5, 2.5), 'test', 'bench:0000'))).toEqual({
      client: 0,
      op: 'set',
      key: 'bench:000000000005',
      args: ['7'],
      call: 1,
      return: 3,
      result: 'ok',
      out: { applied: true },
    });
  });

  it('distinguishes refused from unknown, and records read values', () => {
    const line = (operation: Operation): object =>
      JSON.parse(historyLine(operation, 'test', 'bench:0000')) as object;
    const late = new RkvError('OUTCOME_UNKNOWN', 'late');
    expect(line(write(1, 0, 1, late))).toMatchObject({ result: 'unknown' });
    const none = new RkvError('NO_LEADER', 'none');
    expect(line(write(1, 0, 1, none))).toMatchObject({
      result: 'refused',
      out: { code: 'NO_LEADER' },
    });
    const item: Reply = value(9);
    const read = { ...write(0, 0, 1, item), kind: 'get' as const };
    expect(line(read)).toMatchObject({ op: 'get', args: [], out: { value: '9' } });
    expect(line({ ...read, reply: null })).toMatchObject({ out: { value: null } });
  });
});
