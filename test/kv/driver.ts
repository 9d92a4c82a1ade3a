/** Drives a shard on the real store as its leader would, and formats replies as strings. */

import { fromRecorded, isErrorReply, isGroupResult, type Reply } from '../../src/api/reply.js';
import type { Command, RequestId } from '../../src/api/request.js';
import type { EpochMs } from '../../src/common/time.js';
import { encodeEntry } from '../../src/kv/entry/codec.js';
import type { EntryPayload, WriteBatch } from '../../src/kv/entry/types.js';
import { Evaluator } from '../../src/kv/evaluation/evaluator.js';
import type { OperationOf, OperationResults, ShardWork } from '../../src/kv/operation.js';
import { toRequest } from '../../src/kv/request.js';
import type { RouteResult } from '../../src/kv/routing.js';
import { OWNER_BYTES } from '../../src/kv/sessions/owner.js';
import type { ReadResult } from '../../src/kv/source/shard-source.js';
import {
  type AppliedEntry,
  type CommittedEntry,
  createStateMachine,
  type StateMachine,
  type StateMachineOptions,
} from '../../src/kv/state-machine.js';
import type { EntryKind } from '../../src/raft/types.js';
import type { Descriptor } from '../../src/shard/descriptor.js';
import type { LogIndex, Term } from '../../src/shard/ids.js';
import { keyBucket } from '../../src/shard/slot.js';
import { openMemoryStore } from '../../src/storage/engine/memory-store.js';
import type { OrderedStore } from '../../src/storage/engine/ordered-store.js';
import type { NodeState, NodeStateOptions } from '../../src/storage/store/node-state.js';
import type { ShardState } from '../../src/storage/store/types.js';
import { descriptorAt, GROUP, killable, openState } from '../storage/store/helpers.js';
import { descriptorWith } from '../support/descriptor.js';
import { command, plain, TINY_PAGE_BYTES, type Token } from './support/memory-keyspace.js';

export { command };
export type Arg = Token;

export const bytes = (arg: Arg): Uint8Array =>
  arg instanceof Uint8Array ? arg : Buffer.from(String(arg), 'latin1');
export const at = (time: number): EpochMs => time as EpochMs;
/** Pads a name and its owner to a 16-byte session ID. */
export const session = (name: string, owner = ''): string =>
  (owner.padEnd(OWNER_BYTES, '.') + name).padEnd(16, '.');

const format = (value: unknown): string =>
  Array.isArray(value) ? `[${value.map(format).join(', ')}]` : String(value);

/** Formats a reply as one line. An error is shown as its code. */
export const show = (reply: Reply): string =>
  isErrorReply(reply) ? reply.code : format(plain(reply));

/** Formats an operation's result, with each object as the list of its fields' values. */
function showResult(value: unknown): string {
  if (value instanceof Uint8Array) return show(value);
  if (typeof value !== 'object' || value === null) return String(value);
  return `[${Object.values(value)
    .filter((field) => field !== undefined)
    .map(showResult)
    .join(', ')}]`;
}

export const toWork = (work: Command | ShardWork): ShardWork =>
  'kind' in work ? work : toRequest(work);

export function outcome(result: RouteResult | ReadResult): string {
  if (result.kind === 'refused') return result.code;
  if (result.kind === 'completed') return showResult(result.result);
  if (result.kind !== 'reply') return result.kind;
  if (!isGroupResult(result)) return show(result.reply);
  return show(result.memberResults.map((own) => fromRecorded(own).reply));
}

export const bucketOf = (key: string): number => keyBucket(bytes(key));

/** Locks keys of database 0. */
export const lockOperation = (
  id: string,
  keys: readonly string[],
  options: Partial<OperationOf<'lock'>> = {},
): OperationOf<'lock'> => ({
  kind: 'lock',
  id,
  leaseMs: 2000,
  mode: 'exclusive',
  waits: true,
  ranges: [],
  growsData: false,
  items: keys.map((key) => ({ bucket: bucketOf(key), key: `\0${key}`, maxValueBytes: 1024 })),
  ...options,
});

let evaluatorCount = 0;

/** Requests that reach a leader together. */
export interface WriteStep {
  readonly time: number;
  readonly clusterVersion?: number;
  readonly writes: readonly {
    readonly command: Command | ShardWork;
    readonly requestId: RequestId | null;
  }[];
}

/** Evaluates writes into the payload of one entry. Those after a barrier are left out. */
export async function evaluateStep(
  machine: StateMachine,
  { time, clusterVersion = 0, writes }: WriteStep,
  evaluator = new Evaluator(machine, `leader${evaluatorCount++}`),
) {
  const now = at(Math.max(time, machine.clusterTime));
  const batches: WriteBatch[] = [];
  const outcomes: string[] = [];
  let loads = 0;
  const requests = writes.map(({ command, requestId }) => ({ work: toWork(command), requestId }));
  while (outcomes.length < writes.length && !batches.at(-1)?.clears.length) {
    const evaluation = evaluator.evaluate(requests[outcomes.length]!, {
      now,
      wallOffsetMs: 0,
      clusterVersion,
    });
    if (evaluation.kind === 'loading') {
      loads++;
      await evaluation.load();
    } else if (evaluation.kind === 'completed') outcomes.push(outcome(evaluation));
    else if (evaluation.kind !== 'evaluated') outcomes.push(evaluation.kind);
    else {
      outcomes.push(outcome(evaluation.outcome));
      batches.push(...evaluation.batches);
    }
  }
  return { payload: { kind: 'writes' as const, timestamp: now, batches }, outcomes, loads };
}

interface DriverOptions {
  readonly descriptor?: Partial<Descriptor>;
  readonly time?: number;
  readonly machine?: Partial<StateMachineOptions>;
  readonly node?: Partial<NodeStateOptions>;
  readonly store?: OrderedStore;
}

export class Driver {
  readonly node: NodeState;
  readonly state: ShardState;
  readonly machine: StateMachine;
  readonly evaluator: Evaluator;
  time: number;
  term = 1 as Term;
  clusterVersion = 0;
  readonly #options: DriverOptions;
  readonly #kill: () => Promise<void>;
  #sequence = 0;

  private constructor(
    node: NodeState,
    machine: StateMachine,
    options: DriverOptions,
    kill: () => Promise<void>,
  ) {
    this.node = node;
    this.state = machine.state;
    this.machine = machine;
    this.evaluator = new Evaluator(machine, `leader${evaluatorCount++}`);
    this.time = options.time ?? 1_000_000;
    this.#options = options;
    this.#kill = kill;
  }

  static async open(options: DriverOptions = {}): Promise<Driver> {
    const disk = options.store ?? (await openMemoryStore());
    const { store, kill } = killable(disk);
    const { state: node } = await openState({
      store,
      keyCacheBytes: 256 * 1024,
      keyListBytes: 256 * 1024,
      syncReadBudgetMs: Infinity,
      pageBytes: TINY_PAGE_BYTES,
      ...options.node,
    });
    const { applied } = descriptorWith();
    const state = node.descriptors.has(GROUP)
      ? node.shard(GROUP)
      : node.create(descriptorAt(node.allocatePrefix(), { applied, ...options.descriptor }));
    const machine = await createStateMachine({ state, ...options.machine });
    return new Driver(node, machine, { ...options, store: disk }, kill);
  }

  /** Reopens the last flushed state, with cold caches. */
  async crash(): Promise<Driver> {
    await this.#kill();
    const driver = await Driver.open({ ...this.#options, time: this.time });
    driver.#sequence = this.#sequence;
    return driver;
  }

  async restart(): Promise<Driver> {
    await this.node.flush();
    return this.crash();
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
    const sequence = ++this.#sequence;
    return {
      session: session('driver'),
      sequence,
      ackWatermark: sequence,
      firstAttemptAt: at(this.time),
      ...change,
    };
  }

  /** Evaluates a write without applying it. Proposals must be committed in order. */
  async propose(request: Command | ShardWork, requestId = this.nextRequestId()) {
    const { time, clusterVersion } = this;
    const step = { time, clusterVersion, writes: [{ command: request, requestId }] };
    const { payload, outcomes, loads } = await evaluateStep(this.machine, step, this.evaluator);
    const commit = async (): Promise<void> => {
      // A leader applies the payload that it evaluated. A follower, like `apply`, decodes it.
      await this.applyEntry({ ...this.entry(payload), payload });
      for (const batch of payload.batches) this.evaluator.onApplied(batch);
    };
    return { reply: outcomes[0]!, payload, loads, commit };
  }

  async send(request: Command | ShardWork, requestId?: RequestId): Promise<string> {
    const { reply, commit } = await this.propose(request, requestId);
    if (reply !== 'moved') await commit();
    return reply;
  }

  /** Takes locks that need no log entry. Returns the grant's token, or why there is none. */
  lock(id: string, keys: readonly string[], options: Partial<OperationOf<'lock'>> = {}): string {
    const request = { work: lockOperation(id, keys, options), requestId: null };
    const evaluation = this.evaluator.evaluate(request, {
      now: at(this.time),
      wallOffsetMs: 0,
    });
    if (evaluation.kind !== 'completed') return evaluation.kind;
    return (evaluation.result as OperationResults['lock']).grant?.token ?? 'denied';
  }

  write(name: string, ...args: Arg[]): Promise<string> {
    return this.send(command(name, ...args));
  }

  async readRaw(request: Command | ShardWork, logTimeSynced = true): Promise<ReadResult> {
    return this.machine.read(toWork(request), {
      now: at(this.time),
      wallOffsetMs: 0,
      logTimeSynced,
      deadline: undefined,
    });
  }

  async read(name: string, ...args: Arg[]): Promise<string> {
    return outcome(await this.readRaw(command(name, ...args)));
  }

  advance(): Promise<AppliedEntry> {
    return this.apply({ kind: 'time', timestamp: at(this.time) });
  }

  /** The saved session records, each as its bucket and key. */
  async sessionRecords(): Promise<string[]> {
    const records: string[] = [];
    for await (const { bucket, key } of this.state.records('sessions'))
      records.push(`${bucket} ${key}`);
    return records;
  }

  /** Returns the problem that the scrubber finds, or null. */
  async scrub(): Promise<string | null> {
    return (await this.node.scrub(GROUP, { bytesPerSecond: 1e12 })).problem;
  }
}
