/** Compares the command table, INCREX and BYPOLYGON with Redis 8.8 and Valkey 9. */
import { describe, expect, it } from 'vitest';
import { createPrng, type Prng } from '../../../src/common/prng.js';
import { RequestParser } from '../../../src/redis/codec/request-parser.js';
import { RESP_SPECS } from '../../../src/redis/commands/table.js';
import { CommandRegistry, resolveCommand } from '../../../src/redis/registry.js';
import { DEFAULT_RESP_LIMITS } from '../../../src/redis/types.js';
import { parseTree } from '../../redis/differential/reply.js';
import { hasServer, REDIS_8, VALKEY_9 } from '../../redis/differential/server.js';
import { encodeCommand } from '../../redis/support/encode-command.js';
import { useReference } from './reference.js';

type Reference = ReturnType<typeof useReference>;

const pickFrom =
  (random: Prng) =>
  <T>(...choices: T[]): T =>
    choices[random.below(choices.length)] as T;

async function expectSame(
  { ours, theirs }: Reference,
  commands: readonly string[][],
  normalize: (reply: string) => string,
): Promise<string[]> {
  const replies = await Promise.all(commands.map(theirs));
  for (const [i, tokens] of commands.entries())
    expect(normalize(ours(tokens)), `after ${commands[i - 3]}: ${tokens.join(' ')}`).toBe(
      normalize(replies[i] as string),
    );
  return replies;
}

function itKnowsEveryCommand({ theirs }: Reference): void {
  it('supports each command and subcommand, or refuses it by name', async () => {
    const registry = new CommandRegistry(RESP_SPECS);
    const names = parseTree(await theirs(['COMMAND', 'LIST'])).items.map(({ text }) => text);
    expect(names.length).toBeGreaterThan(300);
    const unexplained = names.filter((name) => {
      const parser = new RequestParser(DEFAULT_RESP_LIMITS);
      parser.push(encodeCommand(name.split('|')));
      parser.next();
      const found = resolveCommand(registry, parser.command);
      const isUnknown = typeof found === 'string' && found.startsWith('ERR unknown');
      return isUnknown && !found.includes("': it is unsupported in rkv. ");
    });
    expect(unexplained).toEqual([]);
  });
}

describe.skipIf(!hasServer('redis-server'))('compared with redis-server', () =>
  itKnowsEveryCommand(useReference()),
);

describe.skipIf(!hasServer(REDIS_8))(`compared with ${REDIS_8}`, () => {
  const reference = useReference(REDIS_8);
  itKnowsEveryCommand(reference);

  it('matches for INCREX', async () => {
    const random = createPrng(1);
    const pick = pickFrom(random);
    const extremes = ['9223372036854775807', '-9223372036854775808', '9223372036854775808'];
    const floats = ['0.1', '-2.5', '1e20', '1e-30', '1e4932', '-1e4932', 'inf', '-inf', 'nan', ''];
    const number = (): string =>
      pick(`${random.below(21) - 10}`, `${random.below(5)}`, pick(...extremes), pick(...floats));
    const option = (): string[] =>
      pick(
        ['BYINT', number()],
        ['byfloat', number()],
        ['BYFLOAT', pick(...floats)],
        ['LBOUND', number()],
        ['UBOUND', number()],
        ['SATURATE'],
        ['SATURATE'],
        ['EXAT', pick('4000000000', '4100000000', '1', '0', extremes[0] as string)],
        ['PXAT', pick('4200000000000', '1', '-1', 'x')],
        [pick('EX', 'PX'), pick('0', 'x')],
        [pick('PERSIST', 'ENX', 'ENX', 'LBOUND', 'NX')],
      );
    const commands = Array.from({ length: 4000 }, () => [
      pick(['SET', 'k', number(), 'KEEPTTL'], ['DEL', 'k'], ['TYPE', 'k'], ['RPUSH', 'k', 'v']),
      ['INCREX', 'k', ...Array.from({ length: random.below(5) }, option).flat()],
      ['GET', 'k'],
      ['PEXPIRETIME', 'k'],
    ]).flat();
    // A client parses a double, so its further digits make no difference.
    const asParsed = (reply: string) =>
      reply.replace(/^,(.*)/gm, (_, text) => `,${Number(text.replace('inf', 'Infinity'))}`);
    const replies = await expectSame(reference, commands, asParsed);
    for (const start of ['*2\r\n:', '*2\r\n,'])
      expect(replies.filter((reply) => reply.startsWith(start)).length).toBeGreaterThan(100);
  });
});

describe.skipIf(!hasServer(VALKEY_9))(`compared with ${VALKEY_9}`, () => {
  const reference = useReference(VALKEY_9);
  itKnowsEveryCommand(reference);

  it('matches for BYPOLYGON, up to 100 degrees wide and all over the globe', async () => {
    const random = createPrng(1);
    const pick = pickFrom(random);
    const between = (low: number, high: number): number =>
      low + ((high - low) * random.below(2 ** 30)) / 2 ** 30;
    const junk = ['x', '2', '99', '-1', '4294967299', 'FROMMEMBER', 'BYRADIUS', 'BYPOLYGON'];
    const commands = Array.from({ length: 150 }, (): string[][] => {
      const center = [pick(between(-180, 180), 180, 0), between(-85, 85)];
      const degrees = 10 ** between(-3, 1.7);
      const point = (): string[] =>
        [180, 85].map((max, axis) => {
          const middle = center[axis] as number;
          return `${between(Math.max(middle - degrees, -max), Math.min(middle + degrees, max))}`;
        });
      const search = (): string[] => {
        const count = 3 + random.below(5);
        const other = () =>
          pick(['FROMMEMBER', 'm1'], ['BYBOX', '1', '1', 'm'], ...Array(20).fill([]));
        const tokens = [
          ...other(),
          ...['BYPOLYGON', `${count}`, ...Array.from({ length: count }, point).flat()],
          ...other(),
          ...pick([], [], ['DESC'], ['COUNT', '3'], ['COUNT', '5', 'ANY'], ['ANY']),
        ];
        if (random.below(8) === 0) tokens[random.below(tokens.length)] = pick(...junk);
        if (random.below(16) === 0) tokens.pop();
        return tokens;
      };
      return [
        ['DEL', 'g', 'stored'],
        ['GEOSEARCH', 'g', ...search()],
        ['GEOADD', 'g', ...Array.from({ length: 60 }, (_, i) => [...point(), `m${i}`]).flat()],
        ...Array.from({ length: 8 }, () => ['GEOSEARCH', 'g', ...search(), 'WITHDIST', 'WITHHASH']),
        ['GEOSEARCHSTORE', 'stored', 'g', ...search()],
        ['ZRANGE', 'stored', '0', '-1'],
      ];
    }).flat();
    // Where the two differ, rkv has the error text of Redis.
    const inRedisWords = (reply: string) =>
      reply
        .replace('BYRADIUS, BYBOX and BYPOLYGON', 'BYRADIUS and BYBOX')
        .replace(/member \S+ does not exist/, 'could not decode requested zset member')
        .toLowerCase();
    const replies = await expectSame(reference, commands, inRedisWords);
    expect(replies.filter((reply) => /^\*[1-9]/.test(reply)).length).toBeGreaterThan(500);
  });
});
