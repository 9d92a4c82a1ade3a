/** A command in a connection's reply queue. */

import type { RoutedResponse } from '../../cluster/router/types.js';
import type { Command } from '../../common/request.js';
import type { Args, Asked } from './commands/row.js';
import type { Entry } from './registry.js';

const NO_ARGS: Args = [];
const NO_COMMAND: Command = { code: 0, database: 0, args: [] };

const SAID: Entry = {
  row: {
    kind: 'local',
    name: '',
    arity: 1,
    flags: [],
    acl: [],
    group: 'connection',
    since: '',
    complexity: '',
    summary: '',
    handle: () => undefined,
  },
  fullName: '',
  words: 1,
  writes: false,
  touchesAll: false,
  onlyKey: -1,
  subcommands: null,
  subentries: [],
  bare: null,
  stats: { calls: 0, microseconds: 0, rejected: 0, failed: 0 },
};

export class Pending implements Asked {
  readonly entry: Entry;
  readonly args: Args;
  command: Command = NO_COMMAND;
  next: Pending | null = null;
  /** Number of unfinished commands that this one depends on. It can run when this reaches 0. */
  blockers = 0;
  dependents: Pending[] | null = null;
  /** Set once the command is registered in `KeyOrder`. */
  keys: readonly string[] | null = null;
  /** Already sent in a batch with the command that it depends on. */
  started = false;
  answered = false;
  /** The result of a data command. */
  answer: RoutedResponse | null = null;
  /** The encoded reply of a local command. */
  bytes: readonly Buffer[] | null = null;
  /** The reply is suppressed by CLIENT REPLY OFF or SKIP. */
  silent = false;
  /** Request size in bytes, counted against the in-flight limit. */
  readonly size: number;
  /** Memory held by `result` until earlier replies have been written. */
  held = 0;
  /** Monotonic milliseconds. */
  readonly arrived: number;

  constructor(entry: Entry, args: Args, size: number, arrived: number) {
    this.entry = entry;
    this.args = args;
    this.size = size;
    this.arrived = arrived;
  }

  /** Wraps an immediate reply, such as an error, that must wait for earlier replies. */
  static said(bytes: readonly Buffer[]): Pending {
    const pending = new Pending(SAID, NO_ARGS, 0, 0);
    pending.bytes = bytes;
    pending.answered = true;
    return pending;
  }
}
