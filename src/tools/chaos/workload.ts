/**
 * Drives the workload clients and reports each operation's outcome. `refused` means definitely not
 * applied; any other failed write is `unknown`.
 */

import { toRkvError } from '../../common/errors.js';
import { createPrng } from '../../common/prng.js';
import type { HistoryOp, HistoryOut } from '../verify/history.js';
import { type NextOperation, OperationSource } from './operations.js';
import type { Caller } from './via.js';

export interface WorkloadSettings {
  readonly callers: readonly Caller[];
  readonly opsPerSecond: number;
  readonly keys: number;
  readonly prefix: string;
  readonly seed: number;
  readonly nowUs: () => number;
  readonly onDone: (op: HistoryOp) => void;
}

/** Keeps clients from spinning while there is no leader. */
const REST_AFTER_REFUSAL_MS = 20;
/** A connection broken by a fault may only fail on its next use. */
const TRIES_TO_READ_BACK = 3;

export class Workload {
  readonly #settings: WorkloadSettings;
  readonly #source: OperationSource;
  #stopped = false;
  #wakes = new Set<() => void>();

  constructor(settings: WorkloadSettings) {
    this.#settings = settings;
    const { seed, prefix, keys } = settings;
    this.#source = new OperationSource(createPrng(seed), prefix, keys);
  }

  get keys(): string[] {
    return this.#source.keys;
  }

  /** Resolves after `stop`, once every client has received its last reply. */
  async run(): Promise<void> {
    const { callers } = this.#settings;
    await Promise.all(callers.map((caller, index) => this.#run(caller, index)));
  }

  stop(): void {
    this.#stopped = true;
    for (const wake of this.#wakes) wake();
  }

  /**
   * Reads every key once more and adds the reads to the history. Call after `run` has resolved.
   * Returns an error message, or null on success.
   */
  async readBack(): Promise<string | null> {
    const keys = this.keys.values();
    let unread: string | null = null;
    const readOn = async (caller: Caller, index: number): Promise<void> => {
      for (const key of keys) {
        const next: NextOperation = { op: 'get', key, args: [], follower: false };
        for (let left = TRIES_TO_READ_BACK; await this.#one(index, caller, next); ) {
          left -= 1;
          if (left === 0) unread = `key ${key} could not be read`;
          if (unread !== null) return;
          await new Promise((resolve) => setTimeout(resolve, REST_AFTER_REFUSAL_MS));
        }
      }
    };
    await Promise.all(this.#settings.callers.map(readOn));
    return unread;
  }

  async #run(caller: Caller, index: number): Promise<void> {
    const { callers, opsPerSecond } = this.#settings;
    const everyMs = (1000 * callers.length) / opsPerSecond;
    let dueAt = performance.now() + (everyMs * index) / callers.length;
    while (!this.#stopped) {
      await this.#sleep(dueAt - performance.now());
      if (this.#stopped) return;
      const refused = await this.#one(index, caller, this.#source.next());
      // Do not burst to catch up after an outage.
      dueAt = Math.max(dueAt + everyMs, performance.now());
      if (refused) dueAt += REST_AFTER_REFUSAL_MS;
    }
  }

  #sleep(ms: number): Promise<void> {
    if (ms <= 0) return Promise.resolve();
    return new Promise((resolve) => {
      const wake = (): void => {
        clearTimeout(timer);
        this.#wakes.delete(wake);
        resolve();
      };
      const timer = setTimeout(wake, ms);
      this.#wakes.add(wake);
    });
  }

  /** Executes and reports one operation. Returns true if it failed. */
  async #one(client: number, caller: Caller, next: NextOperation): Promise<boolean> {
    const { nowUs, onDone } = this.#settings;
    const { op, key, args } = next;
    const call = Math.floor(nowUs());
    let result: HistoryOp['result'] = 'ok';
    let out: HistoryOut;
    try {
      out = await caller.ask(next);
      this.#learn(next, out);
    } catch (thrown) {
      const { kind, code } = toRkvError(thrown);
      result = kind === 'refused' || kind === 'usage' || op === 'get' ? 'refused' : 'unknown';
      out = { code };
    }
    onDone({ client, op, key, args, call, return: Math.ceil(nowUs()), result, out });
    return result !== 'ok';
  }

  #learn({ op, key, args }: NextOperation, out: HistoryOut): void {
    if (op === 'get' && typeof out.value === 'string') this.#source.saw(key, out.value);
    if (op === 'set') this.#source.saw(key, args[0]);
    if (op === 'cas' && out.applied === true) this.#source.saw(key, args[1]);
  }
}
