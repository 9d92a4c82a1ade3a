/**
 * Drives a state machine one entry at a time, as a replica would, and formats replies as strings.
 */

import { commandCode } from '../../src/common/commands/table.js';
import type { Epoch, EpochMs, LogIndex, Term } from '../../src/common/ids.js';
import type { Reply } from '../../src/common/reply.js';
import type { Command, RequestId } from '../../src/common/request.js';
import type { Descriptor } from '../../src/common/shard/descriptor.js';
import {
  createStateMachine,
  type ShardStateMachine,
  type StateMachineOptions,
} from '../../src/kv/state-machine.js';
import type { AppliedEntry, CommittedEntry, Outcome, ReadResult } from '../../src/kv/state-machine-types.js';
import type { EntryKind } from '../../src/raft/types.js';
import { encodeEntry } from '../../src/rpc/codec/entry/codec.js';
import type { EntryPayload } from '../../src/rpc/codec/entry/types.js';
import { descriptorWith } from '../support/descriptor.js';
import { FakeState } from './fake-state.js';

export type Arg = string | Uint8Array | number;

export const bytes = (arg: Arg): Uint8Array =>
  arg instanceof Uint8Array ? arg : Buffer.from(String(arg), 'latin1');

export const command = (name: string, ...args: Arg[]): Command => ({
  code: commandCode(name),
  database: 0,
  args: args.map(bytes),
});

export const at = (time: number): EpochMs => time as EpochMs;

/** Formats a reply as one line. */
export function show(reply: Reply | null): string {
  const text = (value: Uint8Array): string => Buffer.from(value).toString('latin1');
  switch (reply?.kind) {
    case undefined:
      return 'no reply';
    case 'null':
    case 'applied':
      return reply.kind;
    case 'integer':
      return `${reply.value}`;
    case 'bytes':
      return text(reply.bytes);
    case 'item':
      return `${text(reply.value)} r${reply.revision} ${reply.expiresAt ?? 'forever'}`;
    case 'written': {
      const was = reply.previous === null ? '' : ` was ${text(reply.previous)}`;
      return `${reply.applied ? 'written' : 'unchanged'} r${reply.revision}${was}`;
    }
    case 'list':
      return `[${reply.items.map(show).join(', ')}]`;
    case 'page': {
      const items = reply.items.map((item) => `${text(item.key)}=${text(item.value)}`);
      return `${items.join(' ')} > ${reply.next === null ? 'end' : text(reply.next)}`;
    }
    case 'failed':
      return reply.code;
  }
}

export const outcome = (result: Outcome | undefined): string =>
  result === undefined ? 'nothing' : result.kind === 'reply' ? show(result.reply) : result.kind;

/** Pads a name to a 16-byte session ID. */
export const session = (name: string): string => name.padEnd(16, '.');

export class Driver {
  readonly state: FakeState;
  readonly machine: ShardStateMachine;
  time: number;
  term = 1 as Term;
  #sequence = 0;

  private constructor(state: FakeState, machine: ShardStateMachine, time: number) {
    this.state = state;
    this.machine = machine;
    this.time = time;
  }

  static async open(
    options: {
      state?: FakeState;
      descriptor?: Partial<Descriptor>;
      cold?: boolean;
      time?: number;
      machine?: Partial<StateMachineOptions>;
    } = {},
  ): Promise<Driver> {
    const state =
      options.state ?? new FakeState(descriptorWith(options.descriptor), options.cold ?? true);
    const machine = await createStateMachine({ state, ...options.machine });
    return new Driver(state, machine, options.time ?? 1_000_000);
  }

  /** Flushes, then reopens the flushed state. */
  async restart(machine: Partial<StateMachineOptions> = {}): Promise<Driver> {
    this.state.flush();
    return Driver.open({ state: this.state.reopen(), time: this.time, machine });
  }

  get next(): LogIndex {
    return (this.state.descriptor.applied.index + 1) as LogIndex;
  }

  entry(payload: EntryPayload, kind: EntryKind = 'normal'): CommittedEntry {
    return { index: this.next, term: this.term, kind, bytes: encodeEntry(payload) };
  }

  async applyEntry(entry: CommittedEntry): Promise<AppliedEntry> {
    await this.machine.prefetch(entry);
    return this.machine.apply(entry);
  }

  apply(payload: EntryPayload, kind: EntryKind = 'normal'): Promise<AppliedEntry> {
    return this.applyEntry(this.entry(payload, kind));
  }

  nextRequestId(change: Partial<RequestId> = {}): RequestId {
    this.#sequence++;
    return {
      session: session('driver'),
      sequence: this.#sequence,
      ackWatermark: this.#sequence,
      firstAttemptAt: at(this.time),
      ...change,
    };
  }

  async send(cmd: Command, requestId: RequestId = this.nextRequestId()): Promise<string> {
    const { outcomes } = await this.apply({
      kind: 'commands',
      timestamp: at(this.time),
      commands: [{ command: cmd, requestId, rangeEpoch: 1 as Epoch }],
    });
    return outcome(outcomes[0]);
  }

  write(name: string, ...args: Arg[]): Promise<string> {
    return this.send(command(name, ...args));
  }

  async readRaw(cmd: Command, logTimeSynced = true): Promise<ReadResult> {
    return this.machine.read(cmd, at(this.time), logTimeSynced);
  }

  async read(name: string, ...args: Arg[]): Promise<string> {
    const result = await this.readRaw(command(name, ...args));
    return result.kind === 'reply' ? show(result.reply) : result.kind;
  }

  advance(): Promise<AppliedEntry> {
    return this.apply({ kind: 'time', timestamp: at(this.time) });
  }
}
