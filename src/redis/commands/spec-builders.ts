/**
 * Builds the specs of local commands from tables, and containers with their HELP subcommands.
 *
 * The key of a table's row is the command's synopsis, such as `pause <milliseconds> [WRITE|ALL]`. It
 * gives the name, the usage and the arity. Unless a row says otherwise, it has no flags and is O(1).
 */
import type { Reply } from '../../api/reply.js';
import type { CommandGroup } from '../../kv/spec/spec.js';
import type { ContainerSpec, LocalSpec, RunnableSpec } from '../registry.js';

export const NODE_LOCAL_NOTE = 'Applies to this node only.';

export type Subcommand = Pick<LocalSpec, 'summary' | 'handle'> & Partial<LocalSpec>;
export type Command = Subcommand & Pick<LocalSpec, 'since'>;

function toSpec(synopsis: string, row: Command, group: CommandGroup, nameTokens: 1 | 2): LocalSpec {
  const [name = '', ...words] = synopsis.split(' ');
  const firstOptional = words.findIndex((word) => word.startsWith('[') || word === '...');
  const arity = firstOptional < 0 ? nameTokens + words.length : -(nameTokens + firstOptional);
  const usage = words.join(' ');
  return { kind: 'local', name, usage, arity, flags: [], group, complexity: 'O(1)', ...row };
}

export const localCommands = (group: CommandGroup, table: Record<string, Command>): LocalSpec[] =>
  Object.entries(table).map(([synopsis, row]) => toSpec(synopsis, row, group, 1));

type HelpEntry = Pick<LocalSpec, 'name' | 'usage' | 'summary'>;

const HELP: HelpEntry = { name: 'help', summary: 'Prints this help.' };

/** The reply of a HELP subcommand, in Redis's format. */
const helpReply = (container: string, subcommands: readonly HelpEntry[]): Reply => [
  `${container.toUpperCase()} <subcommand> [<arg> [value] [opt] ...]. Subcommands are:`,
  ...[...subcommands, HELP].flatMap(({ name, usage, summary }) => [
    usage ? `${name.toUpperCase()} ${usage}` : name.toUpperCase(),
    `    ${summary}`,
  ]),
];

interface Container
  extends Pick<ContainerSpec, 'name' | 'group' | 'since' | 'summary'>,
    Partial<Pick<ContainerSpec, 'arity' | 'flags' | 'complexity' | 'bare'>> {
  /** The Redis version that added the HELP subcommand, if later than `since`. */
  readonly helpSince?: string;
  /** Applies to each row of `table`, as do the container's `group` and `since`. */
  readonly defaults?: Partial<LocalSpec>;
  readonly table?: Record<string, Subcommand>;
  /** Complete specs, which follow those of `table`. */
  readonly specs?: readonly RunnableSpec[];
}

export function container({ helpSince, defaults, table, specs, ...own }: Container): ContainerSpec {
  const { name, group, since } = own;
  const rows = Object.entries(table ?? {}).map(([synopsis, row]) =>
    toSpec(synopsis, { since, ...defaults, ...row }, group, 2),
  );
  const listed = [...rows, ...(specs ?? [])];
  const help: Command = {
    ...HELP,
    flags: ['loading', 'stale'],
    since: helpSince ?? since,
    handle: () => helpReply(name, listed),
  };
  return {
    kind: 'container',
    arity: -2,
    flags: [],
    complexity: 'Depends on the subcommand',
    ...own,
    subcommands: [...listed, toSpec('help', help, group, 2)],
  };
}
