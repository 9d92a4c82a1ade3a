/** The single-key workload, whose history must be linearizable. */
import { setTimeout as sleep } from 'node:timers/promises';
import { sleepUnlessAborted } from '../../common/abort.js';
import { toRkvError } from '../../common/errors.js';
import { failedWriteResult, nowUs } from '../history-recorder.js';
import type { HistoryOp, HistoryOut } from '../verify/history.js';
import type { OperationGenerator, WorkloadOperation } from './operations.js';
import type { WorkloadClient } from './workload-client.js';

/** Keeps clients from spinning while there is no leader. */
const ERROR_BACKOFF_MS = 20;
/** A connection broken by a fault may only fail on its next use. */
const READ_BACK_ATTEMPTS = 3;

export class Workload {
  readonly #clients: readonly Pick<WorkloadClient, 'execute'>[];
  readonly #generator: OperationGenerator;
  readonly #onDone: (op: HistoryOp) => void;

  constructor(
    clients: readonly Pick<WorkloadClient, 'execute'>[],
    generator: OperationGenerator,
    onDone: (op: HistoryOp) => void,
  ) {
    this.#clients = clients;
    this.#generator = generator;
    this.#onDone = onDone;
  }

  /** Resolves after `signal` has aborted, once every client has received its last reply. */
  async run(opsPerSecond: number, signal: AbortSignal): Promise<void> {
    const intervalMs = (1000 * this.#clients.length) / opsPerSecond;
    const runClient = async (client: number): Promise<void> => {
      for (let nextAt = performance.now() + (1000 * client) / opsPerSecond; ;) {
        await sleepUnlessAborted(nextAt - performance.now(), signal);
        if (signal.aborted) return;
        const isOk = await this.#execute(client, this.#generator.next());
        // Do not burst to catch up after an outage.
        nextAt = Math.max(nextAt + intervalMs, performance.now()) + (isOk ? 0 : ERROR_BACKOFF_MS);
      }
    };
    await Promise.all(Array.from(this.#clients.keys(), runClient));
  }

  /**
   * Reads every key once more and adds the reads to the history. Call after `run` has resolved.
   * Returns an error message, or null on success.
   */
  async readBack(): Promise<string | null> {
    const reads = this.#generator.finalReads.values();
    let failure: string | null = null;
    const readKeys = async (client: number): Promise<void> => {
      for (const next of reads) {
        for (let attempt = 1; !(await this.#execute(client, next)); attempt++) {
          if (attempt === READ_BACK_ATTEMPTS) failure = `key ${next.key} could not be read`;
          if (failure !== null) return;
          await sleep(ERROR_BACKOFF_MS);
        }
      }
    };
    await Promise.all(Array.from(this.#clients.keys(), readKeys));
    return failure;
  }

  /** Executes and reports one operation. Returns whether it succeeded. */
  async #execute(client: number, next: WorkloadOperation): Promise<boolean> {
    const { op, key, args } = next;
    const call = Math.floor(nowUs());
    let result: HistoryOp['result'] = 'ok';
    let out: HistoryOut;
    try {
      out = await this.#clients[client]!.execute(next);
      if (op === 'get' && typeof out.value === 'string') this.#generator.observe(key, out.value);
      if (op === 'set') this.#generator.observe(key, args[0]);
      if (op === 'cas' && out.applied === true) this.#generator.observe(key, args[1]);
    } catch (thrown) {
      const error = toRkvError(thrown);
      result = op === 'get' ? 'refused' : failedWriteResult(error);
      out = { code: error.code };
    }
    this.#onDone({ client, op, key, args, call, return: Math.ceil(nowUs()), result, out });
    return result === 'ok';
  }
}
