/** Splits commands such as MGET and DEL by shard or bucket, and merges the replies. */
import { isErrorReply, type Reply } from '../../common/reply.js';
import type { Command } from '../../common/request.js';
import type { CommandSpec } from './spec.js';

export interface CommandPart {
  readonly group: number;
  readonly command: Command;
  /** Positions of this part's keys among those of the whole command, or null if it has them all. */
  readonly positions: readonly number[] | null;
}

export interface ReplyPart {
  readonly reply: Reply;
  readonly positions: readonly number[] | null;
}

export const argsPerKey = (spec: CommandSpec): number => spec.keys?.step ?? 1;

/** Whether the command can be split. A malformed one stays whole, for its handler to reject. */
export const fansOut = (spec: CommandSpec, { args }: Command): boolean =>
  spec.fanOut !== undefined &&
  args.length > argsPerKey(spec) &&
  args.length % argsPerKey(spec) === 0;

/** Returns one part per group, in the order of their first keys. */
export function splitCommand(
  spec: CommandSpec,
  command: Command,
  groupOf: (key: Uint8Array) => number,
): readonly CommandPart[] {
  const { name, database, args } = command;
  const stride = argsPerKey(spec);
  const groups = new Map<number, { positions: number[]; args: Uint8Array[] }>();
  for (let index = 0; index < args.length; index += stride) {
    const group = groupOf(args[index] as Uint8Array);
    const part = groups.get(group) ?? { positions: [], args: [] };
    groups.set(group, part);
    part.positions.push(index / stride);
    for (let i = index; i < index + stride; i++) part.args.push(args[i] as Uint8Array);
  }
  return Array.from(groups, ([group, part]) => ({
    group,
    command: { name, database, args: part.args },
    positions: groups.size === 1 ? null : part.positions,
  }));
}

/** Returns the reply to the whole command, or the first error among the parts. */
export function mergeFanOut({ fanOut }: CommandSpec, parts: readonly ReplyPart[]): Reply {
  const failed = parts.find(({ reply }) => isErrorReply(reply));
  if (failed !== undefined) return failed.reply;
  if (fanOut === 'sum') return parts.reduce((sum, { reply }) => sum + Number(reply), 0);
  if (fanOut !== 'in-order') return (parts[0] as ReplyPart).reply;
  const items: Reply[] = [];
  for (const { reply, positions } of parts) {
    for (const [i, item] of (reply as readonly Reply[]).entries())
      items[positions?.[i] ?? i] = item;
  }
  return items;
}
