/** Keyspace-wide commands. See also test/kv/bucket-scan.test.ts. */
import { describe, expect, it } from 'vitest';
import { KEYSPACE_SPECS } from '../../../src/common/commands/keyspace.js';
import { command } from '../driver.js';
import { trackCoverage } from './coverage.js';

const { open, coverage } = trackCoverage();

describe.each([false, true])('keyspace commands (async loads: %s)', (slow) => {
  it('flush', async () => {
    const driver = await open(slow);
    await driver.write('mset', 'a', 1, 'b', 2);
    await driver.send({ ...command('set', 'c', 3), database: 4 });
    await driver.send({ ...command('set', 'probe', 3), database: 255 });
    expect(await driver.write('flush')).toBe('2');
    expect(await driver.read('exists', 'a', 'b')).toBe('0');
    expect(await driver.read('dbsize')).toBe('0');
    expect(await driver.write('set', 'a', 'again')).toBe('written r6');
    expect(await driver.write('flush', 'ALL')).toBe('2');
    expect(driver.state.counts(255).keys).toBe(1);
    expect(driver.state.counts(4).keys).toBe(0);
    expect(await driver.write('flush', 'FOO')).toBe('SYNTAX');
  });

  it('deduplicates a retried flush', async () => {
    const driver = await open(slow);
    const requestId = driver.nextRequestId();
    await driver.write('set', 'a', 1);
    expect(await driver.send(command('flush'), { ...requestId, sequence: 100 })).toBe('1');
    await driver.write('set', 'b', 1);
    expect(await driver.send(command('flush'), { ...requestId, sequence: 100 })).toBe('1');
    expect(await driver.read('exists', 'b')).toBe('1');
  });

  it('walk, randomkey, dbsize', async () => {
    const driver = await open(slow);
    await driver.write('set', 'a', 1);
    expect(await driver.read('walk', '\0\0')).toBe('a= > end');
    expect(await driver.read('randomkey', 3)).toBe('[1, a]');
    expect(await driver.read('dbsize')).toBe('1');
  });
});

coverage(KEYSPACE_SPECS);
