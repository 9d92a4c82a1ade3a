/** Turns the words that a user has typed into a command of the command table. */
import type { Command } from '../../api/request.js';
import { RkvError } from '../../common/errors.js';
import { nearestName } from '../../config/suggest.js';
import { synopsisOf } from '../../kv/commands/synopsis.js';
import { COMMAND_TABLE, findSpec, normalizeCommand } from '../../kv/commands/table.js';
import { type CommandSpec, fitsArity } from '../../kv/spec/spec.js';
import { unsupportedCommandText } from '../../kv/spec/unsupported.js';

export interface DataCall {
  readonly command: Command;
  readonly spec: CommandSpec;
}

/** What to use instead of the commands that only the Redis port has. */
// biome-ignore format: one row per line
const ALTERNATIVES: readonly (readonly [names: string, hint: string])[] = [
  ['info role cluster time', 'rkv status'],
  ['ping', 'rkv health'],
  ['auth hello', '--user and --password-file'],
  ['acl', 'rkv user'],
  ['client', 'rkv client list'],
  ['config ft.config', 'rkv config'],
  ['slowlog latency', 'rkv slowlog'],
  ['save bgsave bgrewriteaof lastsave', 'rkv backup create'],
  ['select', '--database, or rkv exec - for several commands'],
  ['multi exec discard watch unwatch echo quit', 'rkv shell, or rkv exec - for several commands'],
  ['subscribe unsubscribe psubscribe punsubscribe ssubscribe sunsubscribe pubsub monitor', 'a Redis client'],
  ['reset command readonly readwrite asking module debug wait waitaof replicaof slaveof sync psync', 'a Redis client'],
];

const alternatives = new Map(
  ALTERNATIVES.flatMap(([names, hint]) => names.split(' ').map((name) => [name, hint] as const)),
);

export const isConnectionCommand = (name: string): boolean => alternatives.has(name.toLowerCase());

/** As users type it: `OBJECT ENCODING`. */
export const typedName = ({ name }: Pick<CommandSpec, 'name'>): string =>
  name.replace('|', ' ').toUpperCase();

/** Commands that were copied from a web page can have non-breaking spaces, which look like any other. */
function spacingHint(name: string): string | null {
  if (name.includes('\u00a0')) return 'replace the non-breaking spaces with ordinary ones';
  return name.includes(' ') ? 'quote each argument on its own, and not the whole command' : null;
}

function unknownCommand(name: string): RkvError {
  const typed = name.toUpperCase();
  const alternative = alternatives.get(name.toLowerCase());
  if (alternative !== undefined)
    return new RkvError('UNKNOWN_COMMAND', `${typed} is not a data command`, { hint: alternative });
  const names = COMMAND_TABLE.map(typedName);
  const subcommands = names.filter((known) => known.startsWith(`${typed} `));
  const unsupported = subcommands.length > 0 ? null : unsupportedCommandText(name);
  if (unsupported !== null) return new RkvError('UNKNOWN_COMMAND', unsupported);
  const hint = subcommands.join(', ') || spacingHint(name) || nearestName(typed, names);
  return new RkvError('UNKNOWN_COMMAND', `unknown data command '${name}'`, hint ? { hint } : {});
}

/** @throws {RkvError} `UNKNOWN_COMMAND`, or `SYNTAX` for a wrong number of arguments. */
export function lookUp(typed: Command): DataCall {
  const command = normalizeCommand(typed);
  const spec = findSpec(command.name);
  if (spec === undefined) throw unknownCommand(typed.name);
  if (fitsArity(spec, command.args)) return { command, spec };
  throw new RkvError('SYNTAX', `wrong number of arguments for '${spec.name}' command`, {
    hint: `${typedName(spec)} ${synopsisOf(spec)}`.trimEnd(),
  });
}
