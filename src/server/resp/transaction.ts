/** MULTI: what was queued, and whether EXEC can still run it. */
import type { Command } from '../../common/request.js';
import type { Args } from './commands/row.js';
import type { Entry } from './registry.js';

export interface Queued {
  readonly entry: Entry;
  /** Copies: they may wait for long. */
  readonly args: Args;
  /**
   * The canonical command of a data row, or the error it gets in its place of the answer; null for
   * what this node answers itself.
   */
  readonly command: Command | string | null;
}

export class Transaction {
  readonly queued: Queued[] = [];
  /** Of the commands still to be queued: a queued SELECT counts for those behind it. */
  database: number;
  bytes = 0;
  /** A command was refused while queueing: EXEC answers EXECABORT. */
  aborted = false;

  constructor(database: number) {
    this.database = database;
  }
}

/** What is run at once inside MULTI; all else is queued. */
export const RUNS_IN_MULTI: ReadonlySet<string> = new Set([
  'multi',
  'exec',
  'discard',
  'watch',
  'quit',
  'reset',
]);
