/** MULTI: what was queued, and whether EXEC can still run it. */
import type { Command } from '../../common/request.js';
import type { Args } from './commands/row.js';
import type { RegisteredCommand } from './registry.js';

export interface QueuedCommand {
  readonly fullName: string;
  /** Copied, so that a long-lived transaction does not pin socket buffers. */
  readonly args: Args;
  /** The translated data command, its error reply, or null for a local command. */
  readonly command: Command | string | null;
}

/** The state of an open MULTI block. */
export class Transaction {
  readonly queued: QueuedCommand[] = [];
  /** The database for subsequent commands, which a queued SELECT changes. */
  database: number;
  bytes = 0;
  /** A command was rejected while queueing, so EXEC replies with EXECABORT. */
  aborted = false;

  constructor(database: number) {
    this.database = database;
  }
}

/** Commands that run immediately inside MULTI instead of being queued. */
export const RUNS_IN_MULTI: ReadonlySet<string> = new Set([
  'multi',
  'exec',
  'discard',
  'watch',
  'quit',
  'reset',
]);
