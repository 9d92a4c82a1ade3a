/** What `rkv shell` knows about a line that is being typed: completions, argument hints and help. */
import { splitArgs } from '../../common/split-args.js';
import { synopsisOf } from '../../kv/commands/synopsis.js';
import { COMMAND_TABLE } from '../../kv/commands/table.js';
import { table } from '../table.js';
import { typedName } from './lookup.js';
import { SESSION_COMMANDS } from './session.js';

interface Entry {
  readonly name: string;
  readonly synopsis: string;
  readonly group: string;
  readonly summary?: string;
}

const ENTRIES: readonly Entry[] = [
  ...COMMAND_TABLE.map((spec) => ({
    name: typedName(spec),
    synopsis: synopsisOf(spec),
    group: spec.group,
    summary: spec.summary,
  })),
  ...Object.entries({ ...SESSION_COMMANDS, help: [-1, '[command | group]'] as const }).map(
    ([name, [, synopsis]]) => ({ name: name.toUpperCase(), synopsis, group: 'shell' }),
  ),
];

/** Returns the command that the words begin with, and its arguments. */
function findEntry(words: readonly string[]): [Entry, args: string[]] | null {
  for (const count of [2, 1]) {
    const name = words.slice(0, count).join(' ').toUpperCase();
    const entry = words.length >= count && ENTRIES.find((each) => each.name === name);
    if (entry) return [entry, words.slice(count)];
  }
  return null;
}

export const isKnownCommand = (line: string): boolean =>
  findEntry(line.trim().split(/\s+/)) !== null;

/** Completes the name of a command, or one of its options, in the case that the user types in. */
export function complete(line: string): [completions: string[], typed: string] {
  const words = line.trimStart().split(/\s+/);
  const typed = words.pop()!;
  const [entry] = findEntry(words) ?? [];
  const before = entry?.name === 'HELP' ? words.slice(1) : words;
  const start = before.map((word) => `${word.toUpperCase()} `).join('');
  const candidates =
    entry !== undefined && entry.name !== 'HELP'
      ? (entry.synopsis.match(/\b[A-Z][A-Z_]+\b/g) ?? [])
      : ENTRIES.filter(({ name }) => name.startsWith(start)).map(
          ({ name }) => name.split(' ')[before.length]!,
        );
  const isLower = /[a-z]/.test(typed || line);
  const matches = [...new Set(candidates)]
    .filter((word) => word.startsWith(typed.toUpperCase()))
    .map(
      (word) =>
        `${typed}${isLower ? word.slice(typed.length).toLowerCase() : word.slice(typed.length)} `,
    );
  return [matches.sort(), typed];
}

/** Returns the part of the synopsis that is still to be typed, to be shown after the line. */
export function hintFor(line: string): string {
  const [entry, args] = findEntry(splitArgs(line) ?? []) ?? [];
  if (entry === undefined || args === undefined) return '';
  const words = entry.synopsis.split(' ');
  // Options can come in any order, so only the leading, required arguments are counted off.
  const firstOptional = words.findIndex((word, i) => /^[[<]/.test(word) || words[i + 1] === '...');
  const rest = words
    .slice(Math.min(args.length, firstOptional === -1 ? words.length : firstOptional))
    .join(' ');
  return rest === '' || line.endsWith(' ') ? rest : ` ${rest}`;
}

/** Describes a command or a group, or lists the groups. */
export function helpFor(words: readonly string[]): string {
  const topic = words.join(' ').toUpperCase();
  const isCommand = ({ name }: Entry): boolean => `${name} `.startsWith(`${topic} `);
  const entries = ENTRIES.filter(isCommand);
  const members = ENTRIES.filter(({ group }) => group.toUpperCase() === topic);
  const sections = entries.map(({ name, synopsis, summary }) =>
    [`${name} ${synopsis}`.trimEnd(), ...(summary ? [`  ${summary}`] : [])].join('\n'),
  );
  if (members.length > 0)
    sections.push(
      table(
        ['COMMAND', 'SUMMARY'],
        members.map(({ name, summary }) => [name, summary]),
      ),
    );
  if (sections.length > 0) return sections.join('\n');
  const groups = [...new Set(ENTRIES.map(({ group }) => group))].sort();
  return [
    'Type Redis commands, quoted as for redis-cli. Tab completes, Ctrl-C cancels, and Ctrl-D exits.',
    `HELP COMMAND describes a command, and HELP GROUP lists a group:`,
    groups
      .join(' ')
      .replace(/(.{1,72})( |$)/g, '  $1\n')
      .trimEnd(),
  ].join('\n');
}
