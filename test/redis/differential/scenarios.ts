/**
 * A scenario is a command sequence that runs on both rkv and Redis, sequentially or pipelined, over
 * one or two connections. The replies must match.
 */
import * as fc from 'fast-check';
import { RESP_SPECS } from '../../../src/redis/commands/table.js';
import { type Family, KEYS, SAME_SLOT_KEYS, sameSlotKey, type Tail, value } from './arbitraries.js';
import { type Exchange, mismatch } from './compare.js';
import { TRANSACTIONS } from './families/transactions.js';
import { RawClient } from './raw-client.js';

export interface Step {
  /** The connection that sends the command. */
  readonly on: 0 | 1;
  /** The full command name, even if the arguments are invalid. */
  readonly name: string;
  readonly tokens: readonly string[];
}

export interface Scenario {
  readonly protocol: 2 | 3;
  /** Sends all commands in one write instead of waiting for each reply. */
  readonly pipelined: boolean;
  readonly steps: readonly Step[];
}

export interface SpecSummary {
  readonly name: string;
  readonly arity: number;
  readonly since: string;
}

/** Every RESP command and subcommand, by full name. */
export const ALL_SPECS: ReadonlyMap<string, SpecSummary> = new Map(
  RESP_SPECS.flatMap((spec) => {
    const subs = spec.kind === 'container' ? spec.subcommands : [];
    const own = spec.kind === 'container' && spec.bare === undefined ? [] : [spec];
    return [
      ...own.map(({ name, arity, since }) => [name, { name, arity, since }] as const),
      ...subs.map(({ name, arity, since }) => {
        const full = `${spec.name}|${name}`;
        return [full, { name: full, arity, since }] as const;
      }),
    ];
  }),
);

/** The version that `.ci/run` installs. */
const REDIS_VERSION = [7, 2, 0];

/** Whether the command is too new for the reference Redis. */
export function isNewer({ since }: SpecSummary): boolean {
  const parts = since.split('.').map(Number);
  for (const [i, part] of REDIS_VERSION.entries()) {
    const other = parts[i] ?? 0;
    if (other !== part) return other > part;
  }
  return false;
}

const CASES: readonly ((name: string) => string)[] = [
  (name) => name,
  (name) => name.toUpperCase(),
  (name) => name.replace(/.$/, (last) => last.toUpperCase()),
];

const named = (name: string, spelling: number, rest: readonly string[]): string[] => [
  ...name.split('|').map(CASES[spelling % CASES.length] as (name: string) => string),
  ...rest,
];

/** Generates the commands of these families that both servers support. */
export function arbitrarySteps(...families: readonly Family[]): fc.Arbitrary<Step> {
  const tails = Object.assign({}, ...families) as Family;
  const names = Object.keys(tails).filter((name) => {
    const spec = ALL_SPECS.get(name);
    return spec !== undefined && !isNewer(spec);
  });
  const valid = fc
    .constantFrom(...names)
    .chain((name) =>
      fc
        .tuple(tails[name] as Family[string], fc.nat(2))
        .map(([rest, spelling]): Step => ({ on: 0, name, tokens: named(name, spelling, rest) })),
    );
  return fc.oneof({ weight: 15, arbitrary: valid }, { weight: 1, arbitrary: wrongArity(names) });
}

/** Generates commands with too few arguments, or too many for a fixed arity. */
function wrongArity(names: readonly string[]): fc.Arbitrary<Step> {
  const fixed = names.filter((name) => Math.abs((ALL_SPECS.get(name) as SpecSummary).arity) > 1);
  return fc.tuple(fc.constantFrom(...fixed), fc.nat(3), fc.boolean()).map(([name, less, more]) => {
    const { arity } = ALL_SPECS.get(name) as SpecSummary;
    const minArgs = Math.abs(arity) - name.split('|').length;
    const tooFew = Math.max(0, minArgs - 1 - less);
    const count = (more && arity > 0) || minArgs === 0 ? minArgs + 1 + less : tooFew;
    const wrong = count > minArgs ? arity > 0 : count < minArgs;
    const rest = Array.from({ length: wrong ? count : minArgs + 1 }, () => 'a');
    return { on: 0, name: wrong ? name : 'get', tokens: wrong ? named(name, 0, rest) : ['get'] };
  });
}

export const arbitraryScenarios = (
  step: fc.Arbitrary<Step>,
  maxLength = 30,
): fc.Arbitrary<Scenario> =>
  fc.record({
    protocol: fc.constantFrom<2 | 3>(2, 3),
    pipelined: fc.boolean(),
    steps: fc.array(step, { minLength: 1, maxLength }),
  });

/** Maps every key to the same slot. */
function inOneSlot(step: Step): Step {
  const tokens = step.tokens.map((token, i) => {
    const at = (KEYS as readonly string[]).indexOf(token);
    return i > 0 && at >= SAME_SLOT_KEYS.length
      ? (SAME_SLOT_KEYS[at % SAME_SLOT_KEYS.length] as string)
      : token;
  });
  return { ...step, tokens };
}

/** The writes between WATCH and EXEC. */
const INTERFERING: Family = {
  set: fc.tuple(sameSlotKey, value),
  append: sameSlotKey.map((key) => [key, 'more']),
  del: sameSlotKey.map((key) => [key]),
};

/** One connection watches and runs transactions, the other writes in between. */
export function transactionScenarios(data: fc.Arbitrary<Step>): fc.Arbitrary<Scenario> {
  const queued = data.map(inOneSlot);
  const interfering = arbitrarySteps(INTERFERING);
  const other = interfering.map((step): Step => ({ ...step, on: 1 }));
  const named = (...names: string[]): fc.Arbitrary<Step> =>
    fc
      .constantFrom(...names)
      .chain((name) =>
        (TRANSACTIONS[name] as Tail).map(
          (rest): Step => ({ on: 0, name, tokens: [name, ...rest] }),
        ),
      );
  const inside = fc.oneof(
    { weight: 8, arbitrary: queued },
    { weight: 2, arbitrary: other },
    { weight: 1, arbitrary: named('multi', 'watch', 'unwatch') },
  );
  const whole = fc
    .tuple(
      fc.array(named('watch'), { maxLength: 1 }),
      fc.array(fc.oneof(interfering, other, named('unwatch')), { maxLength: 2 }),
      named('multi').map((step) => [step]),
      fc.array(inside, { maxLength: 5 }),
      named('exec', 'exec', 'exec', 'discard').map((step) => [step]),
    )
    .map((parts) => parts.flat());
  const block = fc.oneof(
    { weight: 6, arbitrary: whole },
    { weight: 1, arbitrary: named('exec', 'discard', 'unwatch').map((step) => [step]) },
    { weight: 1, arbitrary: queued.map((step) => [step]) },
  );
  return fc.record({
    protocol: fc.constantFrom<2 | 3>(2, 3),
    pipelined: fc.boolean(),
    steps: fc.array(block, { minLength: 1, maxLength: 5 }).map((blocks) => blocks.flat()),
  });
}

const DATABASES = ['1', '15', '0'];

async function empty(port: number): Promise<void> {
  const client = await RawClient.connect(port);
  await client.pipeline(
    DATABASES.flatMap((number) => [
      ['select', number],
      ['del', ...KEYS],
    ]),
  );
  client.close();
}

type Both<T> = readonly [ours: T, theirs: T];

async function exchange(
  clients: readonly Both<RawClient>[],
  protocol: 2 | 3,
  steps: readonly Step[],
): Promise<Exchange[]> {
  const begin = performance.now();
  const call = async (side: 0 | 1): Promise<string[]> => {
    const [first] = steps;
    if (first === undefined) return [];
    const client = (clients[first.on] as Both<RawClient>)[side];
    return client.pipeline(steps.map(({ tokens }) => tokens));
  };
  const [ours, theirs] = await Promise.all([call(0), call(1)]);
  const tookMs = performance.now() - begin;
  return steps.map(({ name, tokens }, i) => ({
    name,
    tokens,
    protocol,
    ours: ours[i] as string,
    theirs: theirs[i] as string,
    tookMs,
  }));
}

/** Runs a scenario on both servers and returns each mismatch with the commands that led to it. */
export async function run(scenario: Scenario, ours: number, theirs: number): Promise<string[]> {
  const problems: string[] = [];
  const { protocol, steps } = scenario;
  // Redis 7.2 drops the error of a failed authentication if earlier replies are still unsent.
  const authenticates = steps.some(({ tokens }) => tokens.some((token) => /^auth$/i.test(token)));
  const pipelined = scenario.pipelined && !authenticates;
  await Promise.all([empty(ours), empty(theirs)]);
  const clients: Both<RawClient>[] = [];
  try {
    for (let i = 0; i < 2; i++) {
      clients.push([
        await RawClient.connect(ours, protocol),
        await RawClient.connect(theirs, protocol),
      ]);
    }
    const single = new Set(steps.map(({ on }) => on)).size <= 1;
    const parts = pipelined && single ? [steps] : steps.map((step) => [step]);
    let slowest = 0;
    for (const [i, part] of parts.entries()) {
      const found = await exchange(clients, protocol, part);
      slowest = Math.max(slowest, ...found.map(({ tookMs }) => tookMs));
      for (const item of found) {
        const problem = mismatch({ ...item, tookMs: slowest });
        if (problem === null) continue;
        const before = steps
          .slice(0, pipelined && single ? 0 : i)
          .map(({ on, tokens }) => `${on} ${JSON.stringify(tokens)}`);
        problems.push(`RESP${protocol}: ${[...before, problem].join('\n')}`);
      }
    }
  } finally {
    for (const pair of clients) for (const client of pair) client.close();
  }
  return problems;
}
