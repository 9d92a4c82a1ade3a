/** Resolves a parsed request to a registered command, or to Redis's name or arity error. */
import type { Command as Parsed } from './codec/command.js';
import { tooManyWords, unknownCommand, unknownSubcommand, wrongArity } from './errors.js';
import type { Entry, Registry } from './registry.js';

/** `argc` includes the command name. A negative arity is a minimum. */
export const fitsArity = (arity: number, words: number): boolean =>
  arity >= 0 ? words === arity : words >= -arity;

/** Local commands process their arguments without yielding. This also limits the keys per WATCH. */
const MAX_LOCAL_WORDS = 64 * 1024;

/** Enough to fill the argument preview of an unknown-command error. */
const MAX_SHOWN = 64;

function fitting(entry: Entry, words: number): Entry | string {
  if (!fitsArity(entry.row.arity, words)) return wrongArity(entry.fullName);
  const isRight = entry.row.kind === 'data' || words <= MAX_LOCAL_WORDS;
  return isRight ? entry : tooManyWords(entry.fullName);
}

export function resolve(registry: Registry, parsed: Parsed): Entry | string {
  const entry = registry.find(parsed.bytes, parsed.start(0), parsed.end(0));
  if (entry === undefined) return unknownCommand(parsed.latin1(0), parsed.args(1, MAX_SHOWN));
  const { argc } = parsed;
  if (entry.subcommands === null) {
    return fitting(entry, argc);
  }
  if (argc === 1) return entry.bare ?? wrongArity(entry.fullName);
  const sub = entry.subcommands.find(parsed.bytes, parsed.start(1), parsed.end(1));
  if (sub === undefined) return unknownSubcommand(entry.row.name, parsed.latin1(1));
  return fitting(sub, argc);
}
