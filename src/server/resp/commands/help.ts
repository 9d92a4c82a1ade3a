/** Generates a container command's HELP subcommand from its specs, in Redis's format. */
import type { ContainerRow, LocalRow, ReplyOut } from './row.js';

export interface Helped {
  readonly name: string;
  readonly usage?: string;
  readonly summary: string;
}

const HELP: Helped = { name: 'help', summary: 'Prints this help.' };

function linesOf(container: string, subcommands: readonly Helped[]): string[] {
  const each = [...subcommands, HELP].flatMap(({ name, usage, summary }) => [
    usage === undefined ? name.toUpperCase() : `${name.toUpperCase()} ${usage}`,
    `    ${summary}`,
  ]);
  const heading = `${container.toUpperCase()} <subcommand> [<arg> [value] [opt] ...].`;
  return [`${heading} Subcommands are:`, ...each];
}

export function writeHelp(container: string, subcommands: readonly Helped[], out: ReplyOut): void {
  const lines = linesOf(container, subcommands);
  out.array(lines.length);
  for (const line of lines) out.simple(line);
}

/** @param since - The Redis version that added this HELP subcommand. */
export function withHelp(
  container: ContainerRow,
  since: string,
  acl: readonly string[] = container.acl,
): ContainerRow {
  const { name, group, subcommands } = container;
  const help: LocalRow = {
    ...HELP,
    kind: 'local',
    arity: 2,
    flags: ['loading', 'stale'],
    group,
    acl,
    since,
    complexity: 'O(1)',
    handle: ({ out }) => writeHelp(name, subcommands, out),
  };
  return { ...container, subcommands: [...subcommands, help] };
}
