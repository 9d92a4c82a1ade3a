import { expect, it } from 'vitest';
import { isErrorReply } from '../../../src/api/reply.js';
import { createPrng } from '../../../src/common/prng.js';
import { COMMAND_TABLE, normalizeCommand } from '../../../src/kv/commands/table.js';
import { encodeReply } from '../../../src/kv/entry/reply.js';
import { isWrite, keyIndexes } from '../../../src/kv/spec/spec.js';
import { command, MemoryKeyspace } from '../support/memory-keyspace.js';

const KEYS = ['string', 'hash', 'list', 'set', 'zset', 'missing'];
const NUMBERS = [0, 1, 1, 2, -1, 1.5, 'inf', 2 ** 32, 2n ** 53n, 2n ** 63n - 1n, -(2n ** 63n)];
const TOKENS = [
  ...KEYS,
  ...NUMBERS,
  ...NUMBERS,
  '',
  ...'FIELDS GET SET PX EXAT NX COUNT u8 OR'.split(' '),
];

it('has handlers that survive arbitrary arguments and write only if flagged', () => {
  const prng = createPrng(1);
  const pick = <T>(items: readonly T[]): T => items[prng.below(items.length)]!;
  for (const spec of COMMAND_TABLE.filter(({ handler }) => handler !== undefined)) {
    const keyspace = new MemoryKeyspace();
    keyspace.run('set', 'string', 1);
    for (const [i, name] of ['hset', 'rpush', 'sadd', 'zadd'].entries())
      keyspace.run(name, KEYS[i + 1]!, 1, 2);
    for (let round = 0; round < 200; round++) {
      const length =
        Math.abs(spec.arity) - spec.name.split('|').length + (spec.arity < 0 ? prng.below(4) : 0);
      const args = Array.from({ length }, (_, i) => pick(i === 0 && round % 4 > 0 ? KEYS : TOKENS));
      const request = command(spec.name, ...args);
      const reply = keyspace.execute(request);
      encodeReply(reply);
      // RKV.ONCE also records the error of the command that it wraps.
      const mayWrite = isWrite(spec) && (!isErrorReply(reply) || spec.name === 'rkv.once');
      const hasKeys = keyIndexes(spec, request.args).every((i) => i < length);
      expect(hasKeys && (mayWrite || keyspace.mutations.length === 0), `${spec.name} ${args}`).toBe(
        true,
      );
    }
  }
});

it('normalizes case and subcommands', () => {
  const typed = { ...command('object', 'Encoding', 'k'), name: 'OBJECT' };
  expect(normalizeCommand(typed)).toEqual(command('object|encoding', 'k'));
});
