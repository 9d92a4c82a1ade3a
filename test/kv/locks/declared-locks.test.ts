import { expect, it } from 'vitest';
import type { Command } from '../../../src/api/request.js';
import { encodeExec } from '../../../src/kv/commands/transaction.js';
import { declaredLocks, hasWritingScript } from '../../../src/kv/locks/declared-locks.js';
import { toRequest } from '../../../src/kv/request.js';
import { bytes, command } from '../driver.js';

const parse = (line: string): Command => command(...(line.split(' ') as [string]));

/** Shows exclusive keys in uppercase. */
const modes = (request: Command): string =>
  Array.from(declaredLocks(toRequest(request)), ({ id, isShared }) =>
    isShared ? id.slice(1) : id.slice(1).toUpperCase(),
  ).join(' ');

it.each([
  ['mget a b', 'a b'],
  ['mset a 1 b 1', 'A B'],
  ['getex a', 'A'],
  ['rename a b', 'A B'],
  ['copy a b', 'a B'],
  ['sunionstore a b c', 'A b c'],
  ['zunionstore a 2 b c', 'A b c'],
  ['bitop and a b', 'A b'],
  ['sort a store b', 'a B'],
  ['xreadgroup group g c streams a b > >', 'A B'],
  ['eval_ro return 1 a', 'a'],
  ['eval return 1 a', 'A'],
  ['rkv.once a incr b', 'A B'],
  ['rkv.txn revision a = 1 get b put c 1 0 else delete d increment e 1', 'a b C D E'],
])('locks the keys of %s as %s', (line, expected) => {
  expect(modes(parse(line))).toBe(expected);
});

it('shares watched keys', () => {
  const watched = [{ database: 0, key: bytes('a'), revision: 1 }];
  expect(modes(encodeExec({ watched, commands: ['get b', 'incr c'].map(parse) }, 0))).toBe('a b C');
});

it.each([
  ['eval', true],
  ['fcall', true],
  ['eval_ro', false],
])('takes %s in a transaction for a script that may write: %s', (name, expected) => {
  const commands = ['get a', `${name} f 0`].map(parse);
  expect(hasWritingScript(toRequest(encodeExec({ watched: [], commands }, 0)))).toBe(expected);
});
