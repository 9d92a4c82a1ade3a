/**
 * Schedules one connection's pipelined commands and writes their replies in request order.
 *
 * Data commands run concurrently unless they conflict on a key (see key-order.ts). A barrier (a
 * keyspace-wide or multi-step local command) waits for all earlier commands and blocks later ones.
 *
 * To keep the hot path cheap, a data command allocates one `PendingCommand` and one closure, and no
 * promise.
 */

import type { RoutedResponse } from '../../cluster/router/types.js';
import { toByteKey } from '../../common/bytes.js';
import type { MonoMs } from '../../common/ids.js';
import { type Command, LINEARIZABLE, type ReadMode } from '../../common/request.js';
import { answerBytes, writeAnswer } from './answer.js';
import { brokenText } from './broken.js';
import { HTTP_REFUSED, speaksHttp } from './browser.js';
import { type Client, readModeOf } from './client.js';
import type { Command as Parsed } from './codec/command.js';
import { ReplyWriter } from './codec/reply-writer.js';
import type { DataRow, LocalRow } from './commands/row.js';
import type { DoorContext } from './context.js';
import { withinReach } from './database.js';
import { errorText } from './errors.js';
import { KeyOrder } from './key-order.js';
import { tellMonitors } from './monitor.js';
import { enqueue, spoil } from './multi.js';
import { Pending } from './pending.js';
import { keyIndexes } from './registry.js';
import { resolve } from './resolve.js';
import { answersOf, commandOf, runFrom } from './together.js';
import { RUNS_IN_MULTI } from './transaction.js';
import { Window } from './window.js';

/** Immediate replies (errors, QUEUED) are cheap, so they are timed in groups. */
const SAID_PER_LOOK = 64;

export interface PipelineHost {
  /**
   * Called when a command completes: there may be output to flush and capacity for more commands.
   */
  onProgress(): void;
}

export class Pipeline {
  readonly #door: DoorContext;
  readonly #client: Client;
  readonly #out: ReplyWriter;
  readonly #host: PipelineHost;
  readonly #order = new KeyOrder();
  #head: Pending | null = null;
  #tail: Pending | null = null;
  /** Number of unfinished data commands, excluding the barrier. */
  #running = 0;
  /** A lone running command, which skips key tracking until a second one arrives. */
  #alone: Pending | null = null;
  #barrier: Pending | null = null;
  #barrierRuns = false;
  /** Whether the barrier is blocked by CLIENT PAUSE. */
  #held = false;
  #closed = false;
  /** Commands whose replies have not been written. */
  inFlight = 0;
  inFlightBytes = 0;
  /** Size of the results queued behind an unfinished command. */
  held = 0;
  readonly #window: Window;
  /** Immediate replies since the last clock check. */
  #said = 0;
  /** Waiting for the next time slice. */
  #rests = false;

  constructor(door: DoorContext, client: Client, out: ReplyWriter, host: PipelineHost) {
    this.#door = door;
    this.#client = client;
    this.#out = out;
    this.#host = host;
    this.#window = new Window(door.limits);
  }

  get open(): boolean {
    if (this.#rests) return false;
    if (this.inFlight === 0) return true;
    return (
      this.#barrier === null &&
      this.inFlightBytes < this.#door.limits.inFlightBytes &&
      this.#window.allows(this.inFlight)
    );
  }

  get idle(): boolean {
    return this.#head === null;
  }

  /** Discards pending commands and any later results. */
  close(): void {
    this.#closed = true;
    this.#head = null;
    this.#tail = null;
  }

  onCommand(parsed: Parsed, arrived: number): void {
    const client = this.#client;
    const { stats, registry } = this.#door;
    stats.commands++;
    client.commands++;
    client.lastUsed = arrived;
    const off = client.reply === 'off';
    let silent = off;
    if (client.reply === 'skip') {
      client.reply = 'on';
      silent = true;
    }
    const entry = resolve(registry, parsed);
    if (typeof entry === 'string') {
      if (speaksHttp(parsed)) {
        this.#door.strangers.warn(client.address, { client: client.address }, HTTP_REFUSED);
        client.control.destroy();
        return;
      }
      this.refuse(spoil(client, entry), silent);
      return;
    }
    client.lastCommand = entry.fullName;
    if (this.#door.monitors.size > 0) tellMonitors(this.#door, client, entry, parsed);
    if (client.transaction !== null && !RUNS_IN_MULTI.has(entry.fullName)) {
      const problem = enqueue(this.#door, client, entry, parsed);
      if (problem === null) this.#say((out) => out.queued(), silent);
      else this.refuse(problem, silent);
      return;
    }
    const size = parsed.end(parsed.argc - 1) - parsed.start(0);
    const pending = new Pending(entry, parsed.args(entry.words), size, arrived);
    // These commands can turn replies back on, in which case they reply themselves.
    const speaks = entry.fullName === 'client|reply' || (off && entry.fullName === 'reset');
    pending.silent = silent && !speaks;
    if (this.#door.pause.active && this.#door.pause.holds(entry)) this.#hold();
    const { row } = entry;
    if (row.kind === 'data') this.#startData(pending, row);
    else if (row.kind === 'local') this.#startLocal(pending, row);
  }

  #hold(): void {
    this.#held = true;
    this.#door.pause.whenOver(this.#client, () => {
      this.#held = false;
      this.#maybeRunBarrier();
    });
  }

  /** Queues an error reply in request order. */
  refuse(text: string, silent = false): void {
    this.#door.stats.onError(text);
    this.#say((out) => out.error(text), silent);
  }

  #say(write: (out: ReplyWriter) => void, silent: boolean): void {
    if (++this.#said >= SAID_PER_LOOK) this.#maybeRest();
    if (silent) return;
    if (this.#head === null) write(this.#out);
    else {
      const writer = new ReplyWriter(this.#out.protocol);
      write(writer);
      this.#append(Pending.said(writer.take()));
    }
    this.#host.onProgress();
  }

  #maybeRest(): void {
    const { turns, clock } = this.#door;
    this.#said = 0;
    turns.charge(clock.monotonic());
    if (!turns.full) return;
    this.#rests = true;
    turns.run(() => {
      this.#rests = false;
      if (!this.#closed) this.#host.onProgress();
    });
  }

  #append(pending: Pending): void {
    if (this.#tail === null) this.#head = pending;
    else this.#tail.next = pending;
    this.#tail = pending;
    this.inFlight++;
    this.inFlightBytes += pending.size;
  }

  #startData(pending: Pending, row: DataRow): void {
    const { entry } = pending;
    const command = this.#translated(row, pending);
    if (typeof command === 'string') {
      entry.stats.rejected++;
      this.refuse(command, pending.silent);
      return;
    }
    pending.command = command;
    this.#append(pending);
    if (entry.touchesAll || this.#held) {
      this.#barrier = pending;
      this.#maybeRunBarrier();
      return;
    }
    if (this.#running === 0) this.#alone = pending;
    else {
      if (this.#alone !== null) this.#enter(this.#alone);
      this.#alone = null;
      this.#enter(pending);
    }
    this.#running++;
    if (pending.blockers === 0) this.#execute(pending);
  }

  #translated(row: DataRow, { args, entry }: Pending): Command | string {
    const command = row.translate(args, this.#client.database);
    if (typeof command === 'string') return command;
    const refused = this.#door.gate.check(command);
    if (refused !== null) return errorText(refused);
    const { fullName } = entry;
    const moved = this.#door.misdirected(this.#client, entry, args);
    return moved ?? withinReach(command, fullName, this.#client.mode);
  }

  #enter(pending: Pending): void {
    const { entry, args } = pending;
    const only = entry.onlyKey;
    const keys =
      only >= 0
        ? [toByteKey(args[only] as Uint8Array)]
        : (keyIndexes(entry, args) ?? []).map((i) => toByteKey(args[i] as Uint8Array));
    this.#order.enter(pending, keys, entry.writes);
  }

  /** Starts an unblocked command, batched with the writes that depend only on it. */
  #start(first: Pending): void {
    const run = runFrom(first);
    if (run.length === 1) {
      this.#execute(first);
      return;
    }
    for (const one of run) one.started = true;
    this.#route(commandOf(run), LINEARIZABLE, (answer) => this.#onRun(run, answer));
  }

  #onRun(run: readonly Pending[], answer: RoutedResponse): void {
    if (this.#closed) return;
    const answers = answersOf(answer, run.length);
    for (const again of run.slice(answers.length)) again.started = false;
    for (const [i, one] of answers.entries()) this.#onAnswer(run[i] as Pending, one);
    // No command completed, so nothing else would restart the chain.
    if (answers.length === 0) this.#execute(run[0] as Pending);
  }

  #execute(pending: Pending): void {
    const read = readModeOf(this.#client, this.#door.limits);
    this.#route(pending.command, read, (answer) => this.#onAnswer(pending, answer));
  }

  #route(command: Command, read: ReadMode, done: (answer: RoutedResponse) => void): void {
    const { router, clock, limits } = this.#door;
    // The timeout starts now, so waiting for earlier commands does not count against it.
    const deadline = (clock.monotonic() + limits.timeoutMs) as MonoMs;
    router.execute({ command, requestId: null, read, deadline }, done);
  }

  #onAnswer(pending: Pending, answer: RoutedResponse): void {
    if (this.#closed) return;
    pending.answer = answer;
    pending.held = answerBytes(answer);
    this.#window.onAnswer(pending.held);
    if (pending !== this.#barrier) {
      this.#running--;
      if (this.#alone === pending) this.#alone = null;
      else this.#leave(pending);
    }
    this.#finish(pending);
  }

  #leave(pending: Pending): void {
    this.#order.leave(pending);
    const { dependents } = pending;
    if (dependents === null) return;
    pending.dependents = null;
    for (const later of dependents) {
      if (--later.blockers === 0 && !later.started) this.#start(later);
    }
  }

  #startLocal(pending: Pending, row: LocalRow): void {
    // WATCH must be redirected to the node that will run EXEC.
    const moved = this.#door.misdirected(this.#client, pending.entry, pending.args);
    if (moved !== null) {
      pending.entry.stats.rejected++;
      this.refuse(moved, pending.silent);
      return;
    }
    const { turns } = this.#door;
    if (this.#held || turns.full || (row.waits === true && this.#head !== null)) {
      this.#append(pending);
      this.#barrier = pending;
      this.#barrierRuns = false;
      this.#maybeRunBarrier();
      return;
    }
    this.#runLocal(pending, row, false);
  }

  /** @param queued - Whether the command is already at the head of the reply queue. */
  #runLocal(pending: Pending, row: LocalRow, queued: boolean): void {
    const direct = (queued || this.#head === null) && !pending.silent;
    const out = direct ? this.#out : new ReplyWriter(this.#out.protocol);
    const done = (): void => {
      if (this.#closed) return;
      pending.bytes = direct || pending.silent ? [] : out.take();
      this.#finish(pending);
    };
    const failed = (thrown: unknown): void => {
      out.error(brokenText(this.#door, pending.entry, thrown));
      done();
    };
    let ends: void | Promise<void>;
    try {
      ends = row.handle({
        args: pending.args,
        client: this.#client,
        door: this.#door,
        out,
        execute: (command) => this.#door.execute(command),
      });
    } catch (thrown) {
      out.error(brokenText(this.#door, pending.entry, thrown));
      ends = undefined;
    }
    if (!(ends instanceof Promise)) {
      const { turns, slowlog, clock } = this.#door;
      if (!queued && this.#head === null) {
        turns.charge(slowlog.onAnswered(this.#client, pending));
        this.#host.onProgress();
        return;
      }
      turns.charge(clock.monotonic());
      if (!queued) this.#append(pending);
      done();
      return;
    }
    if (!queued) this.#append(pending);
    this.#barrier = pending;
    this.#barrierRuns = true;
    ends.then(done, failed);
  }

  #maybeRunBarrier(): void {
    const barrier = this.#barrier;
    if (barrier === null || this.#barrierRuns || this.#held || this.#head !== barrier) return;
    this.#barrierRuns = true;
    const { row } = barrier.entry;
    if (row.kind === 'local') {
      this.#door.turns.run(() => {
        if (!this.#closed) this.#runLocal(barrier, row, true);
      });
    } else this.#execute(barrier);
  }

  #finish(pending: Pending): void {
    pending.answered = true;
    if (pending === this.#barrier) {
      this.#barrier = null;
      this.#barrierRuns = false;
    }
    this.#door.turns.begin(this.#door.slowlog.onAnswered(this.#client, pending));
    if (pending === this.#head) this.#drain();
    else this.held += pending.held;
    this.#maybeRunBarrier();
    this.#host.onProgress();
  }

  /** Writes replies in order, up to the first unfinished command. */
  #drain(): void {
    const first = this.#head;
    let head = first;
    while (head?.answered) {
      this.inFlight--;
      this.inFlightBytes -= head.size;
      // The first result was never buffered: it is written as soon as it arrives.
      if (head !== first) this.held -= head.held;
      const { next } = head;
      this.#write(head);
      this.#head = next;
      head = next;
    }
    if (head === null) this.#tail = null;
  }

  #write(pending: Pending): void {
    const { answer, bytes, silent, entry } = pending;
    if (bytes !== null) {
      for (const part of bytes) this.#out.raw(part);
      return;
    }
    if (answer !== null) writeAnswer(this.#door, entry, answer, silent ? null : this.#out, pending);
  }
}
