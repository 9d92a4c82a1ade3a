import type { CommandSpec, Positional } from '../../src/common/commands/spec.js';
import { COMMAND_TABLE } from '../../src/common/commands/table.js';
import { inlineCode, markdownTable } from '../lib/markdown.js';

const formatArgument = (arg: Positional): string =>
  arg.words === undefined ? arg.name : `(${arg.words.join('|')})`;

function formatRepeated(group: readonly Positional[], required: boolean): string {
  const names = group.map(formatArgument).join(' ');
  if (!required) return `[${names}]…`;
  return group.length > 1 ? `(${names})…` : `${names}…`;
}

function formatArguments(spec: CommandSpec): string {
  if (spec.repeats) return formatRepeated(spec.positionals, true);
  const args = spec.positionals.map(formatArgument);
  if (spec.tail !== undefined) args.push(formatRepeated(spec.tail, spec.tailMin !== 0));
  return args.join(' ');
}

/** Groups mutually exclusive options: `(A|B)` if one is required, otherwise `[A|B]`. */
function formatOptions(spec: CommandSpec): string {
  const groups = new Map<string, string[]>();
  for (const option of spec.options ?? []) {
    const [group = option.word] = [option.group ?? []].flat();
    const syntax = `${option.word} ${option.takes ?? ''}`.trim();
    groups.set(group, [...(groups.get(group) ?? []), syntax]);
  }
  return [...groups]
    .map(([group, choices]) =>
      spec.requires?.includes(group) ? `(${choices.join('|')})` : `[${choices.join('|')}]`,
    )
    .join(' ');
}

/** Returns the Markdown blocks of docs/reference/grpc-commands.md. */
export function grpcCommandReference(): string[] {
  return [
    'The gRPC API accepts these commands. Their grammar differs from Redis in places: `INCR k` is `incr k 1`, `SET k v EX 10` is `set k v PX 10000`, and `EXPIRE k 10` is `expire k PX 10000`.',
    markdownTable(
      ['Code', 'Name', 'Arguments', 'Options', 'Description'],
      COMMAND_TABLE.map((spec) => [
        spec.code,
        spec.name,
        inlineCode(formatArguments(spec)),
        inlineCode(formatOptions(spec)),
        spec.help,
      ]),
    ),
  ];
}
