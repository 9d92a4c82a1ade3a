/**
 * Maps each RESP command to its test. A command needs a generator or template (compared with Redis),
 * expected replies in newer.ts, or an entry in `TESTED_ELSEWHERE`.
 */
import { BITS, HYPERLOGLOGS } from './families/bits.js';
import { CLUSTER, CONNECTION, SERVER } from './families/connection.js';
import { HASHES } from './families/hashes.js';
import { KEYS_FAMILY } from './families/keys.js';
import { STRINGS } from './families/strings.js';
import { TRANSACTIONS } from './families/transactions.js';
import { NEWER } from './newer.js';
import { ALL_SPECS, isNewer, type SpecSummary } from './scenarios.js';
import { TEMPLATE_COMMANDS } from './templates.js';

const GENERATED = new Set(
  [
    BITS,
    HYPERLOGLOGS,
    CLUSTER,
    CONNECTION,
    SERVER,
    HASHES,
    KEYS_FAMILY,
    STRINGS,
    TRANSACTIONS,
  ].flatMap(Object.keys),
);

/** Node-local commands with a dedicated test. */
export const TESTED_ELSEWHERE: Readonly<Record<string, readonly [file: string, title: string]>> = {
  monitor: ['test/integration/redis-differential.test.ts', 'MONITOR shows commands'],
  'rkv.once': ['test/kv/commands/once.test.ts', 'repeats the first reply'],
  'rkv.txn': ['test/kv/commands/conditional-txn.test.ts', 'runs only the failure branch'],
  'rkv.txn_ro': ['test/kv/commands/conditional-txn.test.ts', 'compares 9'],
};

export const DIFFERENTIAL = 'test/integration/redis-differential.test.ts';

const expected = new Set(NEWER.map(({ name }) => name));

/** Returns the test file that covers the command, or null. */
export function findTest({ name, ...spec }: SpecSummary): string | null {
  if (name in TESTED_ELSEWHERE) return TESTED_ELSEWHERE[name]?.[0] ?? null;
  if (TEMPLATE_COMMANDS.includes(name)) return 'test/integration/redis-commands.test.ts';
  if (expected.has(name)) return DIFFERENTIAL;
  return GENERATED.has(name) && !isNewer({ name, ...spec }) ? DIFFERENTIAL : null;
}

export const untested = (): string[] =>
  [...ALL_SPECS.values()].filter((spec) => findTest(spec) === null).map(({ name }) => name);
