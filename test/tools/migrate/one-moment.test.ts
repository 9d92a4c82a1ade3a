import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { RkvError } from '../../../src/common/errors.js';
import { createPrng } from '../../../src/common/prng.js';
import { runToEnd } from '../../../src/common/steps.js';
import { decodeExec } from '../../../src/kv/commands/transaction.js';
import { LIST } from '../../../src/kv/handler/txn.js';
import {
  type BackupChunk,
  type BackupKey,
  compareChunks,
  encodeChunk,
} from '../../../src/rpc/codec/backup-chunk.js';
import { spoolOnStall, wholeKeys } from '../../../src/tools/migrate/cluster-snapshot.js';
import {
  type CheckedKeys,
  RevisionCheck,
  type ScannedKey,
} from '../../../src/tools/migrate/revision-check.js';
import { compareCounters } from '../../../src/tools/migrate/server-copy.js';
import type { Call } from '../../../src/tools/migrate/source-key.js';

it.each([1, 2, 3, 4, 5])('joins the keys of interleaved chunks, with seed %i', async (seed) => {
  const random = createPrng(seed);
  const expected: Record<string, number[]> = {};
  const chunks: BackupChunk[] = [];
  for (const bucket of [0, 1, 32, 33, 64]) {
    let keys: BackupKey[] = [];
    let sequence = 0;
    const endChunk = (): void => {
      chunks.push({ bucket, sequence: sequence++, keys });
      keys = [];
    };
    for (let left = 1 + random.below(8); left > 0; left--) {
      const key = `${random.below(3) === 0 ? 'other' : 'selected'} ${bucket} ${left}`;
      const pieces = Array.from({ length: 1 + random.below(3) }, () => random.below(256));
      if (key.startsWith('selected')) expected[key] = pieces;
      for (const [i, byte] of pieces.entries()) {
        if (keys.length > 0 && (i > 0 || random.below(3) === 0)) endChunk();
        keys.push({
          database: 0,
          key,
          type: LIST,
          expiresAt: null,
          nextElementExpiry: null,
          stringLength: null,
          value: Buffer.alloc(0),
          isContinuation: i > 0,
          elements: [{ name: '', value: Buffer.of(byte) }],
        });
      }
    }
    endChunk();
  }
  const found: [string, unknown][] = [];
  const encoded = chunks.sort(compareChunks).map(encodeChunk);
  for await (const whole of wholeKeys(encoded, ({ key }) => key.startsWith('selected')))
    found.push([whole.key, Array.from(whole.elements(), ({ value }) => value[0])]);
  expect(found.sort()).toEqual(Object.entries(expected).sort());
});

it('finishes reading the views while the consumer stalls, and loses no chunk', async () => {
  let isReleased = false;
  async function* chunks() {
    for (const text of ['a', 'b', 'c']) yield Buffer.from(text);
    isReleased = true;
  }
  const received: string[] = [];
  for await (const chunk of spoolOnStall(chunks(), 1)) {
    received.push(`${chunk}`);
    await vi.waitUntil(() => isReleased);
  }
  expect(received).toEqual(['a', 'b', 'c']);
});

describe('the check by revisions', () => {
  const key = (name: string, revision = 1, expiresAt: number | null = null): ScannedKey => ({
    key: Buffer.from(name),
    revision,
    expiresAt,
  });
  /**
   * @param live - The number of live keys.
   * @param gone - The keys of `FIRST` that are not among them.
   */
  const counting = (live: number, { gone = [''], unpurged = 0, mayList = true } = {}) => ({
    call: (async (_name, ...args) =>
      runToEnd(decodeExec(args as Buffer[])).commands.map(({ name, args: [arg] }) => {
        if (name === 'dbsize') return live + unpurged;
        if (name === 'keys') return mayList ? Array(live).fill('') : new Error('NOPERM');
        const found = FIRST.find((item) => `${item.key}` === `${arg}` && !gone.includes(`${arg}`));
        return found?.expiresAt ?? -2;
      })) as Call,
  });
  const denied = { call: () => Promise.reject(new RkvError('NOT_ALLOWED', 'no')) };
  const FIRST = [key('a'), key('b'), key('brief', 1, 1000), key('later', 1, 1001)];
  const without = (name: string) => FIRST.filter((item) => `${item.key}` !== name);

  it.each<[string, boolean, ScannedKey[], Partial<CheckedKeys>?]>([
    ['another order', false, FIRST.toReversed()],
    ['a key that has expired', false, without('brief')],
    ['a write', true, [...without('a'), key('a', 2)]],
    ['a rename', true, [...without('a'), key('c')]],
    ['a new key', true, [...FIRST, key('c')]],
    ['a deletion', true, without('a')],
    ['the deletion of an expiring key', true, without('later')],
    ['a longer life', true, [...without('brief'), key('brief', 2, 2000)]],
    ['a key that both scans miss', true, FIRST, counting(5)],
    ['such a key, just after another has expired', true, FIRST, counting(4, { gone: ['brief'] })],
    [
      'an expired key that is still stored',
      false,
      FIRST,
      counting(3, { gone: ['brief'], unpurged: 1 }),
    ],
    ['no count in a busy cluster', true, FIRST, denied],
    ['no count in an idle cluster', false, FIRST, { ...denied, isIdle: () => true }],
  ])('takes %s for a change: %s', async (_, expected, second, overrides = {}) => {
    const check = new RevisionCheck({
      databases: [0],
      prefix: '',
      ...counting(FIRST.length),
      async *scan() {
        yield second;
      },
      now: () => 1000,
      isIdle: () => false,
      ...overrides,
    });
    onTestFinished(() => check.close());
    check.add(0, FIRST);
    expect(await check.mayHaveChanged()).toBe(expected);
  });

  it('fails if only DBSIZE is allowed, and an expired key could hide a moving one', async () => {
    const check = new RevisionCheck({
      databases: [0],
      prefix: '',
      ...counting(4, { gone: ['brief'], mayList: false }),
      async *scan() {
        yield FIRST;
      },
      now: () => 1000,
      isIdle: () => false,
    });
    onTestFinished(() => check.close());
    check.add(0, FIRST);
    await expect(check.mayHaveChanged()).rejects.toThrow('changes cannot be ruled out');
  });
});

it.each([
  [{ expired_keys: '9', master_replid: 'new' }, 'unchanged'],
  [{ rdb_changes_since_last_save: '6' }, 'changed'],
  [{ evicted_keys: '1' }, 'changed'],
  [{ run_id: 'new' }, 'changed'],
  [{ rdb_saves: '1', rdb_changes_since_last_save: '0' }, 'saved'],
  // As many writes have followed the save as preceded it.
  [{ rdb_saves: '1' }, 'changed'],
])("takes %o in the second master's INFO as %s", (change, expected) => {
  const info = { role: 'master', rdb_changes_since_last_save: '5', rdb_saves: '0' };
  expect(compareCounters([info, info], [info, { ...info, ...change }])).toBe(expected);
});
