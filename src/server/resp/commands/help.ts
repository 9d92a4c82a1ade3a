/** Generates a container command's HELP subcommand from its specs, in Redis's format. */

import type { ContainerSpec, LocalSpec } from '../registry.js';
import type { ReplyOut } from './spec.js';

export interface HelpEntry {
  readonly name: string;
  readonly usage?: string;
  readonly summary: string;
}

const HELP: HelpEntry = { name: 'help', summary: 'Prints this help.' };

function helpLines(container: string, subcommands: readonly HelpEntry[]): string[] {
  const body = [...subcommands, HELP].flatMap(({ name, usage, summary }) => [
    usage === undefined ? name.toUpperCase() : `${name.toUpperCase()} ${usage}`,
    `    ${summary}`,
  ]);
  const heading = `${container.toUpperCase()} <subcommand> [<arg> [value] [opt] ...].`;
  return [`${heading} Subcommands are:`, ...body];
}

export function writeHelp(
  container: string,
  subcommands: readonly HelpEntry[],
  out: ReplyOut,
): void {
  const lines = helpLines(container, subcommands);
  out.array(lines.length);
  for (const line of lines) out.simple(line);
}

/** @param since - The Redis version that added this HELP subcommand. */
export function withHelp(
  container: ContainerSpec,
  since: string,
  acl: readonly string[] = container.acl,
): ContainerSpec {
  const { name, group, subcommands } = container;
  const help: LocalSpec = {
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
