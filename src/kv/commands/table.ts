/** The command table: every data command that any API can run. */

import type { Command } from '../../api/request.js';
import { assert } from '../../common/assert.js';
import { optionToken } from '../spec/args.js';
import type { CommandSpec } from '../spec/spec.js';
import { BIT_COMMANDS } from './bits.js';
import { BLOCKING_COMMANDS } from './blocking.js';
import { DUMP_COMMANDS } from './dump.js';
import { EXPIRY_COMMANDS } from './expiry.js';
import { functionCommands } from './functions.js';
import { GEO_COMMANDS } from './geo.js';
import { HASH_COMMANDS } from './hashes.js';
import { HYPERLOGLOG_COMMANDS } from './hyperloglog.js';
import { IMPORT_COMMANDS } from './import.js';
import { INCREX_COMMAND } from './increx.js';
import { JSON_COMMANDS } from './json.js';
import { KEY_COMMANDS } from './keys.js';
import { KEYSPACE_COMMANDS } from './keyspace.js';
import { LIST_COMMANDS } from './lists.js';
import { PUBLISH_COMMANDS } from './publish.js';
import { PURGE_COMMAND } from './purge.js';
import { RKV_COMMANDS } from './rkv.js';
import { scriptingCommands } from './scripting.js';
import { SEARCH_COMMANDS } from './search.js';
import { SET_COMMANDS } from './sets.js';
import { SORT_COMMANDS } from './sort.js';
import { SORTED_SET_COMMANDS } from './sorted-sets.js';
import { STREAM_GROUP_COMMANDS } from './stream-groups.js';
import { STREAM_READ_COMMANDS } from './stream-reads.js';
import { STREAM_COMMANDS } from './streams.js';
import { STRING_COMMANDS } from './strings.js';
import { TRANSACTION_COMMANDS } from './transaction.js';
import { USAGE_COMMAND } from './usage.js';

export const COMMAND_TABLE: readonly CommandSpec[] = [
  ...STRING_COMMANDS,
  INCREX_COMMAND,
  ...BIT_COMMANDS,
  ...HYPERLOGLOG_COMMANDS,
  ...HASH_COMMANDS,
  ...LIST_COMMANDS,
  ...SET_COMMANDS,
  ...SORTED_SET_COMMANDS,
  ...GEO_COMMANDS,
  ...SORT_COMMANDS,
  ...KEY_COMMANDS,
  ...BLOCKING_COMMANDS,
  ...PUBLISH_COMMANDS,
  ...EXPIRY_COMMANDS,
  ...DUMP_COMMANDS,
  ...RKV_COMMANDS,
  ...KEYSPACE_COMMANDS,
  USAGE_COMMAND,
  PURGE_COMMAND,
  ...STREAM_COMMANDS,
  ...STREAM_READ_COMMANDS,
  ...STREAM_GROUP_COMMANDS,
  ...JSON_COMMANDS,
  ...SEARCH_COMMANDS,
  ...scriptingCommands((name) => findSpec(name)),
  ...functionCommands((name) => findSpec(name)),
  ...TRANSACTION_COMMANDS,
  ...IMPORT_COMMANDS,
];

const byName = new Map(COMMAND_TABLE.map((spec) => [spec.name, spec]));
assert(byName.size === COMMAND_TABLE.length, 'command names must be unique');

/** Looks up a lowercase command name. */
export const findSpec = (name: string): CommandSpec | undefined => byName.get(name);

/** Converts a name as a user types it (`OBJECT`, followed by `ENCODING`) to its form in the table. */
export function normalizeCommand(command: Command): Command {
  const { name, args } = command;
  if (byName.has(name)) return command;
  const spec = byName.get(name.toLowerCase());
  if (spec !== undefined) return { ...command, name: spec.name };
  const subcommand = byName.get(`${name}|${optionToken(args[0])}`.toLowerCase());
  return subcommand === undefined
    ? command
    : { ...command, name: subcommand.name, args: args.slice(1) };
}
