/**
 * What an entry does changes only with the cluster's version. Where a command's arguments decide
 * which nodes understand it, its entry alone cannot tell: such a command is proposed only when all
 * of them do.
 */
import { codeOf, rowByCode } from '../../common/commands/catalog.js';
import { decodeExec } from '../../common/commands/exec.js';
import type { Command } from '../../common/request.js';
import { rulesOfDump } from '../values/dump.js';

const RESTORE = codeOf('restore');

/** The oldest rule version by which every node comes to the same. */
export function neededRules(command: Command): number {
  if (command.code === RESTORE) return rulesOfDump(command.args[1] ?? new Uint8Array());
  if (rowByCode(command.code)?.nests !== true) return 1;
  const inner = decodeExec(command.args)?.commands ?? [];
  return inner.reduce((newest, one) => Math.max(newest, neededRules(one)), 1);
}
