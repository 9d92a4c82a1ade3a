/** Converts absolute expiry times between the clients' Unix time and the stored cluster time. */
import { toByteKey } from '../../common/bytes.js';
import { encodeExec, parseTransaction } from '../../common/commands/exec.js';
import { formatInteger, parseSafeInteger } from '../../common/commands/integer.js';
import type { CommandSpec } from '../../common/commands/spec.js';
import { specByCode } from '../../common/commands/table.js';
import { RkvError } from '../../common/errors.js';
import type { EpochMs } from '../../common/ids.js';
import type { Item, Reply } from '../../common/reply.js';
import type { Command } from '../../common/request.js';
import type { Router } from './types.js';

const RETURNS_EXPIRY: ReadonlySet<string | undefined> = new Set(['expiretime', 'hpexpiretime']);

/** Wraps a router so that its validated commands and its replies are in Unix time. */
export function withWallTime(router: Router, clock: { readonly wallOffsetMs: number }): Router {
  return {
    execute(request, done) {
      const { wallOffsetMs } = clock;
      if (wallOffsetMs === 0) return router.execute(request, done);
      const command = shiftCommand(request.command, -wallOffsetMs);
      router.execute({ ...request, command }, (reply) =>
        done(reply instanceof RkvError ? reply : shiftReply(command, reply, wallOffsetMs)),
      );
    },
  };
}

const shift = (time: number, byMs: number): EpochMs =>
  Math.max(1, Math.min(time + byMs, Number.MAX_SAFE_INTEGER)) as EpochMs;

/** Returns the index of the PXAT token, or -1. */
function findPxat({ positionals, options = [], tail }: CommandSpec, { args }: Command): number {
  const tokenAt = (i: number): string => toByteKey(args[i] as Uint8Array).toUpperCase();
  if (tail !== undefined) {
    return positionals.findIndex(
      ({ words }, i) => words?.includes('PXAT') && tokenAt(i) === 'PXAT',
    );
  }
  if (!options.some(({ word }) => word === 'PXAT')) return -1;
  for (let i = positionals.length; i < args.length; i++) {
    const token = tokenAt(i);
    if (token === 'PXAT') return i;
    if (options.some(({ word, takes }) => word === token && takes !== undefined)) i++;
  }
  return -1;
}

function shiftCommand(command: Command, byMs: number): Command {
  const spec = specByCode(command.code);
  if (spec?.nests) {
    const { watched, commands } = parseTransaction(command);
    const shifted = commands.map((inner) => shiftCommand(inner, byMs));
    return encodeExec({ watched, commands: shifted }, command.database);
  }
  const index = spec === undefined ? -1 : findPxat(spec, command);
  const time = index < 0 ? null : parseSafeInteger(command.args[index + 1] as Uint8Array, 0);
  if (time === null) return command;
  return { ...command, args: command.args.with(index + 1, formatInteger(shift(time, byMs))) };
}

const shiftItem = <T extends Item>(item: T, byMs: number): T =>
  item.expiresAt === null ? item : { ...item, expiresAt: shift(item.expiresAt, byMs) };

function shiftReply(command: Command, reply: Reply, byMs: number): Reply {
  const spec = specByCode(command.code);
  switch (reply.kind) {
    case 'integer':
      if (reply.value < 0 || !RETURNS_EXPIRY.has(spec?.name)) return reply;
      return { ...reply, value: BigInt(shift(Number(reply.value), byMs)) };
    case 'item':
      return shiftItem(reply, byMs);
    case 'page':
      return { ...reply, items: reply.items.map((item) => shiftItem(item, byMs)) };
    case 'list': {
      const inner = spec?.nests ? parseTransaction(command).commands : [];
      const items = reply.items.map((item, i) => shiftReply(inner[i] ?? command, item, byMs));
      return { ...reply, items };
    }
    default:
      return reply;
  }
}
