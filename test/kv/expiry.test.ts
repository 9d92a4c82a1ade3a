/** Key expiry depends only on log time. */
import { describe, expect, it } from 'vitest';
import { RkvError } from '../../src/common/errors.js';
import { at, bytes, command, Driver } from './driver.js';

describe('expiry', () => {
  it('hides a key once log time reaches its expiry', async () => {
    const driver = await Driver.open();
    await driver.write('set', 'k', 'v', 'PXAT', driver.time + 10);
    driver.time += 9;
    await driver.advance();
    expect(await driver.read('get', 'k')).toMatch(/^v /);
    driver.time += 1;
    await driver.advance();
    expect(await driver.read('get', 'k')).toBe('null');
    expect(await driver.read('exists', 'k')).toBe('0');
    expect(await driver.read('ttl', 'k')).toBe('-2');
    expect(await driver.read('scan', '', '')).toBe(' > end');
    expect(driver.state.counts().keys).toBe(1);
  });

  it('hides expired keys from writes', async () => {
    const driver = await Driver.open();
    const names = ['set', 'incr', 'append', 'del', 'cas', 'cad', 'expire', 'persist'];
    for (const name of names) await driver.write('set', name, '5', 'PXAT', driver.time + 10);
    driver.time += 10;
    expect(await driver.write('set', 'set', 'x', 'XX')).toBe('unchanged r0');
    expect(await driver.write('set', 'set', 'x', 'NX', 'GET')).toBe('written r9');
    expect(await driver.write('incr', 'incr', 1)).toBe('1');
    expect(await driver.write('append', 'append', 'x')).toBe('1');
    expect(await driver.write('del', 'del')).toBe('0');
    expect(await driver.write('cas', 'cas', '5', '6')).toBe('unchanged r0');
    expect(await driver.write('cad', 'cad', '5')).toBe('unchanged r0');
    expect(await driver.write('expire', 'expire', 'PXAT', driver.time + 99)).toBe('0');
    expect(await driver.write('persist', 'persist')).toBe('0');
    expect(await driver.read('mget', 'set', 'incr', 'append')).toBe(
      '[x r9 forever, 1 r10 forever, x r11 forever]',
    );
  });

  it('deletes the record when the expiry entry is applied', async () => {
    const driver = await Driver.open();
    await driver.write('set', 'a', 1, 'PXAT', driver.time + 10);
    await driver.write('set', 'b', 1, 'PXAT', driver.time + 20);
    expect(await driver.machine.nextExpiryEntry(at(driver.time + 9), 10)).toBeNull();
    driver.time += 10;
    const expiryEntry = await driver.machine.nextExpiryEntry(at(driver.time), 10);
    expect(expiryEntry).toEqual({
      kind: 'expire',
      timestamp: driver.time,
      expired: [{ database: 0, key: bytes('a'), expiresAt: driver.time }],
    });
    if (expiryEntry === null) throw new Error('nothing due');
    await driver.apply(expiryEntry);
    expect(driver.state.counts().keys).toBe(1);
    expect(driver.state.descriptor.revision).toBe(3);
    await driver.apply(expiryEntry);
    expect(driver.state.descriptor.revision).toBe(3);
  });

  it('ignores an expiry entry if the expiry changed or has not passed', async () => {
    const driver = await Driver.open();
    const expiresAt = at(driver.time + 10);
    await driver.write('set', 'a', 1, 'PXAT', expiresAt);
    const entry = {
      kind: 'expire' as const,
      timestamp: at(driver.time + 5),
      expired: [{ database: 0, key: bytes('a'), expiresAt }],
    };
    await driver.apply(entry);
    expect(driver.state.counts().keys).toBe(1);
    await driver.write('set', 'a', 2);
    await driver.apply({ ...entry, timestamp: at(driver.time + 20) });
    expect(await driver.read('get', 'a')).toBe('2 r2 forever');
    await driver.write('expire', 'a', 'PXAT', driver.time + 15);
    await driver.apply({ ...entry, timestamp: at(driver.time + 20) });
    expect(driver.state.counts().keys).toBe(1);
  });

  it('leaves keys alone that have left the range', async () => {
    const driver = await Driver.open({ descriptor: { range: { first: 0, last: 0 } } });
    const expired = [{ database: 0, key: bytes('foo'), expiresAt: at(5) }];
    await driver.apply({ kind: 'expire', timestamp: at(driver.time), expired });
    expect(driver.state.descriptor.revision).toBe(0);
  });

  it('expires a key that is written with a past expiry', async () => {
    const driver = await Driver.open();
    await driver.advance();
    expect(await driver.write('set', 'k', 'v', 'PXAT', driver.time - 1)).toBe('written r1');
    expect(await driver.read('get', 'k')).toBe('null');
    const expiryEntry = await driver.machine.nextExpiryEntry(at(driver.time), 10);
    if (expiryEntry === null) throw new Error('nothing due');
    await driver.apply(expiryEntry);
    expect(driver.state.counts().keys).toBe(0);
  });
});

describe('log time', () => {
  it('is monotonic even if entry timestamps are not', async () => {
    const driver = await Driver.open();
    await driver.advance();
    const top = driver.time;
    driver.time -= 5_000;
    await driver.advance();
    expect(driver.machine.clusterTime).toBe(top);
    expect(driver.state.descriptor.clusterTime).toBe(top);
    const again = await driver.restart();
    expect(again.machine.clusterTime).toBe(top);
  });
});

describe('reads of keys that expired ahead of log time', () => {
  it.each([
    ['get', 'k'],
    ['mget', 'a', 'k'],
    ['exists', 'k'],
    ['ttl', 'k'],
    ['scan', '', ''],
  ])('%s requests a time entry once, then follows log time', async (name, ...args) => {
    const driver = await Driver.open();
    await driver.write('set', 'k', 'v', 'PXAT', driver.time + 10);
    driver.time += 20;
    const unsynced = await driver.readRaw(command(name, ...args), false);
    expect(unsynced).toEqual({ kind: 'needs-time' });
    const synced = await driver.readRaw(command(name, ...args), true);
    expect(synced.kind).toBe('reply');
    await driver.advance();
    const after = await driver.readRaw(command(name, ...args), false);
    expect(after.kind).toBe('reply');
  });

  it('counts a ttl from the reader’s clock', async () => {
    const driver = await Driver.open();
    await driver.write('set', 'k', 'v', 'PXAT', driver.time + 100);
    driver.time += 60;
    expect(await driver.read('ttl', 'k')).toBe('40');
    driver.time += 60;
    expect(await driver.read('ttl', 'k')).toBe('1');
  });
});

describe('scans', () => {
  it('continue after a page that is empty or truncated', async () => {
    const driver = await Driver.open();
    await driver.write('set', 'a', 1, 'PXAT', driver.time + 1);
    await driver.write('set', 'b', 1, 'PXAT', driver.time + 1);
    await driver.write('set', 'c', 3);
    driver.time += 5;
    await driver.advance();
    expect(await driver.read('scan', '', '', 'LIMIT', 2)).toBe(' > b');
    expect(await driver.read('scan', '', '', 'LIMIT', 2, 'CURSOR', 'b')).toBe('c=3 > end');
    driver.state.nextScanLimit = 1;
    expect(await driver.read('scan', '', '')).toBe(' > a');
  });

  it('respect the page limits', async () => {
    const scan = { maxKeys: 2, maxBytes: 100, budgetMs: 1 };
    const driver = await Driver.open({ machine: { scan } });
    await driver.write('mset', 'a', 1, 'b', 2, 'c', 3);
    expect(await driver.read('scan', '', '', 'LIMIT', 50)).toBe('a=1 b=2 > b');
  });
});

describe('reads', () => {
  it('leave no records pinned', async () => {
    const driver = await Driver.open();
    for (const slow of [false, true]) {
      driver.state.slow = slow;
      for (let i = 0; i < 20; i++) await driver.read('get', `k${i}`);
      expect(driver.state.pins).toBe(0);
    }
  });

  it('do not unpin records prefetched for an entry', async () => {
    const driver = await Driver.open();
    const entry = driver.entry({
      kind: 'commands',
      timestamp: at(driver.time),
      commands: [
        {
          command: command('incr', 'n', 1),
          requestId: driver.nextRequestId(),
          rangeEpoch: 1 as never,
        },
      ],
    });
    expect(driver.machine.prefetch(entry)).toBeUndefined();
    await driver.read('get', 'other');
    expect(driver.machine.apply(entry).outcomes).toHaveLength(1);
    expect(driver.state.pins).toBe(0);
  });

  it('fail if records keep being evicted', async () => {
    const driver = await Driver.open();
    driver.state.slow = true;
    driver.state.load = async () => {};
    await expect(driver.read('get', 'k')).rejects.toThrow(RkvError);
  });
});
