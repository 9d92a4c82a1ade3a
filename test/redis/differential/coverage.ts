/**
 * Maps each RESP command to its test. A command needs a generator or template (compared with Redis),
 * expected replies in newer.ts, or an entry in `TESTED_ELSEWHERE`.
 */
import { COMMAND_TABLE } from '../../../src/kv/commands/table.js';
import { CONVERSATIONS } from './conversations.js';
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

const testedIn = (file: string, names: readonly string[]) =>
  Object.fromEntries(
    names.map((name) => [name, [file, name.replace('|', ' ').toUpperCase()] as const]),
  );
const commandsOf = (group: string): string[] =>
  COMMAND_TABLE.filter((spec) => spec.group === group).map(({ name }) => name);

/** Commands with a dedicated test, and text that the test file must contain. */
export const TESTED_ELSEWHERE: Readonly<Record<string, readonly [file: string, title: string]>> = {
  ...testedIn('test/integration/handlers/streams.test.ts', commandsOf('stream')),
  ...testedIn('test/integration/handlers/scripting.test.ts', commandsOf('scripting')),
  ...testedIn(
    'test/integration/handlers/functions.test.ts',
    commandsOf('scripting').filter((name) => name.startsWith('f')),
  ),
  ...testedIn('test/kv/commands/json.test.ts', commandsOf('json')),
  ...testedIn('test/redis/commands/json.test.ts', ['json.debug|help']),
  ...testedIn('test/integration/search-commands.test.ts', commandsOf('search')),
  ...testedIn('test/integration/search-commands.test.ts', [
    'ft.config|get',
    'ft.config|set',
    'ft.config|help',
  ]),
  'rkv.editindex': ['test/cluster/search/search-router.test.ts', 'replaces the authorized one'],
  'rkv.finishalter': ['test/kv/commands/search.test.ts', 'rkv.finishalter'],
  'rkv.indexes': ['test/kv/commands/search.test.ts', 'rkv.indexes'],
  'rkv.dropindex': ['test/kv/commands/search.test.ts', 'rkv.dropindex'],
  'rkv.setindex': ['test/kv/commands/search.test.ts', 'rkv.setindex'],
  'function|kill': ['test/integration/long-command-operations.test.ts', 'kills a runaway function'],
  'function|help': ['test/integration/scripting.test.ts', 'FUNCTION HELP'],
  'rkv.functions': ['test/cluster/router/function-cache.test.ts', 'reads the store once'],
  'script|kill': [
    'test/integration/long-command-operations.test.ts',
    'kills running and queued scripts',
  ],
  ...testedIn('test/integration/scripting.test.ts', ['script|help', 'xgroup|help', 'xinfo|help']),
  ...testedIn(
    'test/redis/authorize.test.ts',
    'setuser deluser getuser list users dryrun log save whoami cat genpass help'
      .split(' ')
      .map((name) => `acl|${name}`),
  ),
  ...testedIn('test/integration/rdb.test.ts', ['save', 'bgsave', 'bgrewriteaof', 'sync', 'psync']),
  'rkv.xlastid': ['test/kv/commands/streams.test.ts', 'resolves $'],
  'rkv.xsetpending': ['test/tools/migrate/import.test.ts', 'pending entry whose'],
  'rkv.xsetreleased': ['test/tools/migrate/import.test.ts', 'released entries'],
  increx: ['test/integration/handlers/newer-commands.test.ts', 'INCREX'],
  'rkv.ready': ['test/kv/commands/rkv.test.ts', 'rkv.ready'],
  'rkv.scripts': ['test/cluster/router/script-router.test.ts', 'fetches a script'],
  monitor: ['test/integration/redis-differential.test.ts', 'MONITOR shows commands'],
  'rkv.get': ['test/kv/commands/rkv.test.ts', 'rkv.get'],
  'rkv.mget': ['test/kv/commands/rkv.test.ts', 'rkv.mget'],
  'rkv.set': ['test/kv/commands/rkv.test.ts', 'rkv.set'],
  'rkv.del': ['test/kv/commands/rkv.test.ts', 'rkv.del'],
  'rkv.scan': ['test/kv/commands/rkv.test.ts', 'rkv.scan'],
  'rkv.keyset': ['test/sim/scenarios/key-sets.test.ts', 'rkv.keyset'],
  'rkv.walk': ['test/kv/reads/bucket-scan.test.ts', 'rkv.walk'],
  'rkv.usage': ['test/kv/reads/usage-scan.test.ts', 'rkv.usage'],
  'rkv.purge': ['test/kv/expiry.test.ts', 'rkv.purge'],
  'rkv.import': ['test/kv/commands/import.test.ts', 'rkv.import'],
  'rkv.checkpoint': ['test/kv/commands/import.test.ts', 'rkv.checkpoint'],
  'rkv.atomic': ['test/kv/commands/transaction.test.ts', 'rkv.atomic'],
  'rkv.exec': ['test/kv/commands/transaction.test.ts', 'rkv.exec'],
  'rkv.revision': ['test/kv/commands/transaction.test.ts', 'rkv.revision'],
  'rkv.once': ['test/kv/commands/once.test.ts', 'repeats the first reply'],
  'rkv.txn': ['test/kv/commands/conditional-txn.test.ts', 'runs only the failure branch'],
  'rkv.txn_ro': ['test/kv/commands/conditional-txn.test.ts', 'compares 9'],
};

export const DIFFERENTIAL = 'test/integration/redis-differential.test.ts';

const expected = new Set(NEWER.map(({ name }) => name));

const appearsInConversation = (name: string): boolean =>
  new RegExp(`[:;] ${name.replace('|', ' ')}\\b`).test(Object.values(CONVERSATIONS).join());

/** Returns the test file that covers the command, or null. */
export function findTest({ name, ...spec }: SpecSummary): string | null {
  if (name in TESTED_ELSEWHERE) return TESTED_ELSEWHERE[name]?.[0] ?? null;
  if (TEMPLATE_COMMANDS.includes(name)) return 'test/integration/redis-commands.test.ts';
  if (appearsInConversation(name)) return 'test/integration/redis-messaging.test.ts';
  if (expected.has(name)) return DIFFERENTIAL;
  return GENERATED.has(name) && !isNewer({ name, ...spec }) ? DIFFERENTIAL : null;
}

export const untested = (): string[] =>
  [...ALL_SPECS.values()].filter((spec) => findTest(spec) === null).map(({ name }) => name);
