import { describe, expect, it } from 'vitest';
import { createPrng, type Prng } from '../../../src/common/prng.js';
import { hasServer, REDIS_8 } from '../../redis/differential/server.js';
import { useReference } from './reference.js';

const MAX = '18446744073709551615';
const CHOICES: Record<string, readonly string[]> = {
  key: ['a', 'a', 'a', 'b'],
  group: ['g', 'g', 'g', 'g:'],
  consumer: ['c', 'c:', '\xff'],
  id: ['0', '1', '1-1', '2', '2-1', '3', '3-1', '4', '5', '6-0', '9'],
  start: ['-', '-', '0', '2', '(1', '(2-0', '3-1'],
  end: ['+', '+', '3', '(3', '(4-0', '2-0'],
  n: ['0', '1', '2', '3', '5', '20'],
  policy: ['KEEPREF', 'DELREF', 'ACKED', 'ACKED'],
  operator: ['=', '~'],
  mode: ['SILENT', 'FAIL', 'fail', 'FATAL'],
  idle: ['0', '0', '3600000'],
};
const JUNK = [
  '',
  'x',
  '-1',
  '-2',
  '-',
  '+',
  '$',
  '>',
  '(',
  '(0-0',
  '1-',
  '00',
  '1-2-3',
  '1-*',
  '=',
  'COUNT',
  'LIMIT',
  'NOACK',
  `${MAX}-${MAX}`,
  `(${MAX}-${MAX}`,
  `${MAX}0`,
  'text',
];
const TEMPLATES = [
  'XADD key [NOMKSTREAM] next f v [n id]',
  'XADD key next n v',
  'XADD key [MAXLEN n] [MINID = id] id f v',
  'XTRIM key [MAXLEN n] [MINID id] [LIMIT n]',
  'XDEL key id [id]',
  'XLEN key',
  'XRANGE key start end [COUNT n]',
  'XREVRANGE key end start [COUNT n]',
  'XSETID key id [ENTRIESADDED n] [MAXDELETEDID id]',
  'XREAD [COUNT n] STREAMS key key id id',
  'XREAD [COUNT n] STREAMS key key + id',
  'XREADGROUP GROUP group consumer [COUNT n] [NOACK] STREAMS key >',
  'XREADGROUP GROUP group consumer COUNT 2 STREAMS key key > id',
  'XGROUP CREATE key group id [MKSTREAM] [ENTRIESREAD n]',
  'XGROUP CREATE key group $',
  'XGROUP SETID key group id [ENTRIESREAD n]',
  'XGROUP DESTROY key group',
  'XGROUP CREATECONSUMER key group consumer',
  'XGROUP DELCONSUMER key group consumer',
  'XACK key group id [id]',
  'XPENDING key group',
  'XPENDING key group [IDLE idle] start end n [consumer]',
  'XCLAIM key group consumer idle id [id] [IDLE 7200000] [RETRYCOUNT n] [FORCE] [JUSTID] [LASTID id]',
  'XAUTOCLAIM key group consumer idle start [COUNT n] [JUSTID]',
  'XINFO STREAM key [FULL] [COUNT n]',
  'XINFO GROUPS key',
  'XINFO CONSUMERS key group',
];
const REDIS_8_TEMPLATES = [
  ...TEMPLATES.filter((template) => /^X(ADD|DEL|ACK|READGROUP|GROUP|PENDING)/.test(template)).map(
    (template) => template.replace(' [ENTRIESREAD n]', ''),
  ),
  'XADD key policy [MAXLEN operator n] next f v',
  'XTRIM key MAXLEN [operator] n [LIMIT n] policy',
  'XTRIM key policy MINID [operator] id',
  'XDELEX key [policy] IDS 2 id id',
  'XDELEX key IDS n id [policy]',
  'XACKDEL key group [policy] IDS 3 id id id',
  'XACKDEL key group [policy] IDS 1 id [policy]',
  'XREADGROUP GROUP group consumer CLAIM 3600000 [COUNT n] [NOACK] STREAMS key >',
  'XREADGROUP GROUP group consumer CLAIM idle STREAMS key id',
  'XCLAIM key group consumer 0 id TIME past [FORCE]',
  'XCLAIM a g consumer 0 id TIME past FORCE',
  'XNACK a g mode IDS 3 id id id [RETRYCOUNT n] [FORCE]',
  'XNACK a g mode FORCE IDS 2 id id',
  'XNACK key group mode [RETRYCOUNT n] IDS n id [id]',
  'XAUTOCLAIM key group consumer idle start [COUNT n] [JUSTID]',
];
const SETUP = [
  'SET text v',
  'XGROUP CREATE a g 0 MKSTREAM',
  'XADD a 1 f v',
  'XADD a 2 f w',
  'XREADGROUP GROUP g c COUNT 1 STREAMS a >',
];
const DESCRIBE = ['XINFO', 'STREAM', 'a', 'FULL', 'COUNT', '0'];

/** Fills in a template. One command in five is cut short or has a bad argument. */
function randomCommand(random: Prng, templates: readonly string[], step: number): string[] {
  const pick = (options: readonly string[]): string =>
    options[random.below(options.length)] as string;
  const tokens = pick(templates)
    .replace(/ \[(.*?)\]/g, (_, optional) => pick(['', ` ${optional}`]))
    .replace('next', `${2 + (step >> 3)}-*`)
    .replace('past', `${10 ** 12 + 100 * random.below(100) + step}`)
    .split(' ')
    .map((token) => pick(CHOICES[token] ?? [token]));
  const first = tokens[0] === 'XGROUP' || tokens[0] === 'XINFO' ? 2 : 1;
  const position = first + random.below(tokens.length - first);
  const mutation = random.below(15);
  if (mutation === 0) tokens.length = position;
  else if (mutation < 3) tokens[position] = pick(JUNK);
  return tokens;
}

/** Masks times, the shape of Redis's radix tree, and what Redis 8 has added to replies. */
const normalize = (reply: string): string =>
  reply
    .replaceAll('\r\n', ' ')
    .replace(/(radix-tree-\w+|idle|inactive) :\d+/g, '$1')
    .replace(/\$\d+ (idmp-\w+|[pi]ids-\w+|nacked-count) :\d+ /g, '')
    .replace(/%\d+ (?=\$6 length|\$4 name)/g, '% ')
    .replace(/:\d{12,13}\b/g, 'time')
    .replace(/(\*4 \$\d+ \d+-\d+ \$\d+ \S*) :\d+/g, '$1 idle');
const payload = (bulk: string): string => bulk.slice(bulk.indexOf('\n') + 1, -2);

function compareWith(program: string, templates: readonly string[]): void {
  const { ours, theirs, reset } = useReference(program);

  async function expectSame(commands: readonly string[][]): Promise<void> {
    const replies = await Promise.all(commands.map(theirs));
    for (const [i, tokens] of commands.entries()) {
      expect(normalize(ours(tokens)), `after ${commands[i - 1]}: ${tokens}`).toBe(
        normalize(replies[i] as string),
      );
    }
  }

  async function swapDumps(): Promise<void> {
    const before = normalize(ours(DESCRIBE));
    const [ourDump, theirDump] = [ours(['DUMP', 'a']), await theirs(['DUMP', 'a'])];
    expect(ours(['RESTORE', 'a', '0', payload(theirDump), 'REPLACE'])).toBe('+OK\r\n');
    expect(await theirs(['RESTORE', 'a', '0', payload(ourDump), 'REPLACE'])).toBe('+OK\r\n');
    expect(normalize(ours(DESCRIBE))).toBe(before);
    expect(normalize(await theirs(DESCRIBE))).toBe(before);
  }

  for (const seed of [1, 2, 3, 4]) {
    const tags = seed > 2 ? ['nightly'] : [];
    it(`matches on random commands and exchanges dumps (seed ${seed})`, { tags }, async () => {
      const random = createPrng(seed);
      for (let run = 0; run < 40; run++) {
        await reset();
        await expectSame(SETUP.map((line) => line.split(' ')));
        await expectSame(
          Array.from({ length: 40 }, (_, step) => [
            randomCommand(random, templates, step),
            DESCRIBE,
          ]).flat(),
        );
        await swapDumps();
        // Only a claim shows whether the dumps have kept the order of the released entries.
        if (program === REDIS_8)
          await expectSame([`XREADGROUP GROUP g c CLAIM ${10 ** 12} STREAMS a >`.split(' ')]);
      }
    });
  }

  it.each([5, 300, 900, 1500, 5000])('caps a stream with entries of %i bytes', async (bytes) => {
    await expectSame(
      Array.from({ length: 120 }, (_, i) => [
        ['XADD', 'a', 'MAXLEN', '~', '10', `${i + 1}`, 'data', 'x'.repeat(bytes)],
        ['XLEN', 'a'],
      ]).flat(),
    );
  });

  it('trims approximately and dumps several nodes', async () => {
    const lines = [
      ...Array.from({ length: 950 }, (_, i) => `XADD a MAXLEN ~ 800 ${i + 1}-${999 - i} f ${i}`),
      'XTRIM a MAXLEN ~ 0 LIMIT 99',
      'XTRIM a MAXLEN ~ 0 LIMIT 250',
      'XTRIM a MINID ~ 450',
      'XTRIM a MAXLEN ~ 251 LIMIT 0',
      `XADD a ${MAX}-${MAX} long ${'x'.repeat(20_000)}`,
    ];
    await expectSame(lines.map((line) => line.split(' ')));
    await swapDumps();
    await expectSame([['XTRIM', 'a', 'MAXLEN', '~', '0'], DESCRIBE]);
  });
}

for (const [program, templates] of [
  ['redis-server-7.4', TEMPLATES],
  [REDIS_8, REDIS_8_TEMPLATES],
] as const)
  describe.skipIf(!hasServer(program))(`streams compared with ${program}`, () =>
    compareWith(program, templates),
  );
