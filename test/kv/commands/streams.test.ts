/** What the comparison with Redis cannot check: time, cost and the support for blocking. */

import { beforeEach, describe, expect, it } from 'vitest';
import type { Reply } from '../../../src/api/reply.js';
import { must } from '../../../src/common/assert.js';
import { crc64 } from '../../../src/common/checksum.js';
import { parseStreamRead, resolveLastIds } from '../../../src/kv/commands/stream-reads.js';
import { BufferedTxn } from '../../../src/kv/execution/buffered-txn.js';
import type { Element } from '../../../src/kv/handler/txn.js';
import { mapGroupTimes } from '../../../src/kv/types/stream-group.js';
import { command, commandKeys, MemoryKeyspace, plain } from '../support/memory-keyspace.js';

let keyspace: MemoryKeyspace;
const parse = (line: string) => command(...(line.split(' ') as [string]));
const run = (line: string): unknown => plain(keyspace.execute(parse(line)));

beforeEach(() => {
  keyspace = new MemoryKeyspace();
  run('xgroup|create s g 0 MKSTREAM');
});

describe('streams', () => {
  it.each(['MAXLEN ~ 5', 'MINID ~ 106'])(
    'trims large entries without reading them, with %s',
    (option) => {
      const value = Buffer.alloc(4096);
      for (let id = 1; id <= 110; id++) keyspace.run('xadd', 's', id, 'f', value);
      expect(run(`xtrim s ${option}`)).toBe(105);
      expect(keyspace.pagesRead).toBeLessThan(10);
    },
  );

  it('keeps a capped stream short when only some of its entries are large', () => {
    for (let id = 1; id <= 300; id++) {
      keyspace.run('xadd', 's', 'MAXLEN', '~', 10, id, 'f', Buffer.alloc(id % 4 === 0 ? 5000 : 5));
      expect(run('xlen s')).toBeGreaterThanOrEqual(Math.min(id, 10));
      expect(run('xlen s')).toBeLessThan(15);
    }
  });

  it('derives IDs from the wall clock, but never goes backwards', () => {
    keyspace.wallOffsetMs = 5000;
    const time = keyspace.now + 5000;
    expect(run('xadd s * f v')).toBe(`${time}-0`);
    run('xtrim s MAXLEN 0');
    keyspace.wallOffsetMs = 0;
    expect(run('xadd s * f v')).toBe(`${time}-1`);
    run(`xsetid s ${time}-18446744073709551615`);
    expect(run('xadd s * f v')).toBe(`${time + 1}-0`);
  });

  it('claims an entry once it has been idle long enough', () => {
    run('xadd s 1 f v');
    run('xreadgroup GROUP g alice STREAMS s >');
    keyspace.advance(99);
    expect(run('xclaim s g bob 100 1')).toEqual([]);
    keyspace.advance(1);
    expect(run('xautoclaim s g bob 100 - JUSTID')).toEqual(['0-0', ['1-0'], []]);
    keyspace.wallOffsetMs = 500;
    run(`xclaim s g bob 0 1 TIME ${keyspace.now + 470}`);
    expect(run('xpending s g - + 9')).toEqual([['1-0', 'bob', 30, 2n]]);
  });

  it.each([
    'xadd s MAXLEN 1000 * f v',
    'xrevrange s + - COUNT 1',
    'xreadgroup GROUP g c COUNT 1 STREAMS s >',
    'xack s g 7',
    'xackdel s g ACKED IDS 1 7',
    'xdelex s DELREF IDS 1 7',
    'xread STREAMS s +',
    'xpending s g',
    'xautoclaim s g d 0 250 COUNT 1',
    'xinfo|stream s',
  ])('reads few pages of a long stream: %s', (line) => {
    for (let i = 1; i <= 1000; i++) run(`xadd s ${i} f v`);
    run('xreadgroup GROUP g c COUNT 500 STREAMS s >');
    expect(String(run(line))).not.toMatch(/^-/);
    expect(keyspace.pagesRead).toBeLessThan(30);
  });

  it('rejects a damaged dump or restores a usable stream', () => {
    run('xadd s 1 f v');
    run('xadd s 2 g w');
    run('xreadgroup GROUP g c STREAMS s >');
    const dump = keyspace.execute(parse('dump s')) as Uint8Array;
    for (let bit = 8; bit < (dump.length - 10) * 8; bit++) {
      const damaged = Buffer.from(dump);
      damaged[bit >> 3] = damaged.readUInt8(bit >> 3) ^ (1 << (bit & 7));
      damaged.writeBigUInt64LE(crc64(damaged.subarray(0, -8)), dump.length - 8);
      expect(keyspace.run('restore', 's', 0, damaged, 'REPLACE')).toMatch(/^OK|Bad data format/);
      expect(run('xinfo|stream s FULL')).toContain('entries');
    }
  });
});

describe('a backlog of pending entries', () => {
  const CLAIM = 'xreadgroup GROUP g d CLAIM 50 COUNT 1 STREAMS s >';
  beforeEach(() => {
    keyspace.run('eval', "for i = 1, 600 do redis.call('xadd', 's', i, 'f', 'v') end", 0);
    run('xreadgroup GROUP g c STREAMS s >');
  });

  it('is skipped by ACKED without a scan', () => {
    run('xack s g 300 301 599');
    expect(run('xtrim s ACKED MAXLEN 0')).toBe(3);
    expect(run('xdel s 300 301 599')).toBe(0);
    expect(run('xtrim s ACKED MAXLEN 0')).toBe(0);
    expect(keyspace.steps).toBeLessThan(20_000);
  });

  it.each([
    'xdel s 590',
    'xdelex s IDS 2 590 590',
    'xdelex s DELREF IDS 1 590',
    'xdel s 590; xack s g 590',
    'xdel s 590; xtrim s MINID 4',
    'xgroup|create s h $; xclaim s h c 0 590 FORCE; xackdel s h IDS 1 590',
    'xdel s 590; xgroup|destroy s g; xgroup|create s g 0; xreadgroup GROUP g c STREAMS s >',
    'rkv.xsetpending s g c 590-1 0 1',
  ])('is skipped by ACKED, except for an acknowledged entry, after %s', (lines) => {
    for (const line of lines.split('; ')) expect(String(run(line))).not.toMatch(/^-/);
    expect(run('xtrim s ACKED MAXLEN 0')).toBe(0);
    expect(keyspace.steps).toBeLessThan(10_000);
    run('xack s g 591');
    expect(run('xtrim s ACKED MAXLEN 0')).toBe(1);
    expect(run('xrange s 591 591')).toEqual([]);
  });

  it('does not hide an acknowledged entry behind a deleted one after RESTORE', () => {
    run('xdel s 5');
    run('xack s g 6');
    keyspace.run('restore', 't', 0, keyspace.execute(parse('dump s')) as Uint8Array);
    expect(run('xtrim t ACKED MAXLEN 0')).toBe(1);
  });

  it('is scanned only by the first CLAIM', () => {
    expect(run(CLAIM)).toBeNull();
    run('xclaim s g c 0 500 IDLE 50');
    expect(run(CLAIM)).toEqual(['s', [['500-0', ['f', 'v'], 50, 2n]]]);
    expect(keyspace.steps).toBeLessThan(20_000);
  });

  it('is ordered by idle time for the first CLAIM', () => {
    run('xclaim s g c 0 7 IDLE 60');
    run('xclaim s g c 0 8 9 IDLE 70');
    expect(run(CLAIM.replace('COUNT 1', 'COUNT 9'))).toEqual([
      's',
      [
        ['8-0', ['f', 'v'], 70, 2n],
        ['9-0', ['f', 'v'], 70, 2n],
        ['7-0', ['f', 'v'], 60, 2n],
      ],
    ]);
  });

  it('is not scanned by the first CLAIM if the stream is empty', () => {
    run('xtrim s MAXLEN 0');
    expect(run(CLAIM)).toBeNull();
    expect(keyspace.steps).toBeLessThan(20_000);
  });

  it('is scanned only once for entries that are gone', () => {
    run(CLAIM);
    run('xtrim s MAXLEN 0');
    keyspace.advance(50);
    expect(run(CLAIM)).toBeNull();
    expect(run('rkv.ready s CLAIM 50:g')).toBe(0);
    expect(run('xack s g 1')).toBe(1);
  });
});

it('shifts the index by time along with the pending entries when a backup is restored', () => {
  const elementsAt = (offsetMs: number) => {
    keyspace = new MemoryKeyspace();
    keyspace.advance(offsetMs);
    run('xgroup|create s g 0 MKSTREAM');
    run('xadd s 1 f v');
    run('xreadgroup GROUP g c CLAIM 0 STREAMS s >');
    const key = new BufferedTxn(keyspace, 0, keyspace.budget).key(Buffer.from('s'), 0);
    return key.slice(0, key.elementCount);
  };
  const text = ({ name, value }: Element) => [name, plain(value)];
  const shifted = elementsAt(0).map((element) => mapGroupTimes(element, (time) => time + 77));
  expect(shifted.map(text)).toEqual(elementsAt(77).map(text));
});

describe('support for blocking reads', () => {
  it('finds the timeout and the keys, even if names look like options', () => {
    const read = parse('xreadgroup GROUP STREAMS BLOCK BLOCK 50 STREAMS a b > >');
    expect(parseStreamRead(read.name, read.args).blockMs).toBe(50);
    expect(plain(commandKeys(read))).toEqual(['a', 'b']);
  });

  it('resolves $ so that a retry sees only newer entries', () => {
    run('xadd s 1 f old');
    const { lookup, resolve } = must(
      resolveLastIds(parse('xread BLOCK 0 STREAMS s t u $ $ 5')),
      'lookup',
    );
    const retry = resolve(keyspace.execute(lookup) as Reply[]);
    expect(plain(keyspace.execute(retry))).toBeNull();
    for (const key of 'stu') run(`xadd ${key} 2 f new`);
    const entries = [['2-0', ['f', 'new']]];
    expect(plain(keyspace.execute(retry))).toEqual(['s', entries, 't', entries]);
  });

  it('does not modify the key when an empty group read is repeated', () => {
    run('xreadgroup GROUP g c STREAMS s >');
    keyspace.advance(10);
    expect(run('xreadgroup GROUP g c STREAMS s >')).toBeNull();
    expect(keyspace.mutations).toEqual([]);
  });
});
