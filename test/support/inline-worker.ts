/** A deterministic stand-in for a worker thread. */

import {
  type Answer,
  type Call,
  type CommandWorker,
  decodeMessage,
  encodeMessage,
  type WorkerTask,
} from '../../src/cluster/txn/long/protocol.js';
import { taskRunner } from '../../src/cluster/txn/long/task-runner.js';
import { withNewInterpreters } from '../../src/kv/scripting/interpreter.js';

/** A task and its answered calls, encoded as they are between threads. */
interface Transcript {
  readonly task: Uint8Array;
  readonly exchanges: { readonly call: Uint8Array; readonly answer: Uint8Array }[];
}

/**
 * Runs tasks on the calling thread, through the same blocking calls as `worker-main.ts`.
 *
 * The calling thread cannot block, so a task is resumed by deterministic replay: a new runner gets
 * the recorded answers, and is discarded at its first unanswered call. Every call, including the
 * result, therefore comes from a runner that has had each earlier call answered in place.
 * A script that never ends cannot be stopped.
 */
export class InlineWorker implements CommandWorker {
  isUsable = true;
  /** Real memory use is not deterministic, so only what a task announces counts. */
  readonly usedBytes = 0;
  /** All tasks of the current request, because a runner remembers the keys of earlier attempts. */
  #transcripts: Transcript[] = [];
  #onTerminated: (() => void) | null = null;
  readonly #compute: () => Promise<void> | null;

  /** @param compute - Lets time pass before a call, or returns null. */
  constructor(compute: () => Promise<void> | null = () => null) {
    this.#compute = compute;
  }

  run(task: WorkerTask, serve: (call: Call) => Promise<Answer>): Promise<boolean> {
    return new Promise((resolve, reject) => {
      this.#onTerminated = () => resolve(false);
      this.#run(task, serve).then(resolve, reject);
    });
  }

  async terminate(): Promise<void> {
    this.isUsable = false;
    this.#onTerminated?.();
  }

  async #run(task: WorkerTask, serve: (call: Call) => Promise<Answer>): Promise<boolean> {
    const transcript: Transcript = { task: encodeMessage(task), exchanges: [] };
    if (task.request !== null) this.#transcripts = [];
    this.#transcripts.push(transcript);
    while (this.isUsable) {
      const call = replay(this.#transcripts);
      if (call === null) return true;
      const computing = this.#compute();
      if (computing !== null) await computing;
      if (!this.isUsable) break;
      const answer = encodeMessage(await serve(decodeMessage(call.slice())));
      transcript.exchanges.push({ call, answer });
    }
    return false;
  }
}

/** Returns the first unanswered call, or null if the last task has ended. */
function replay(transcripts: readonly Transcript[]): Uint8Array | null {
  const recorded = transcripts.flatMap(({ exchanges }) => exchanges).values();
  let unanswered: Uint8Array | null = null;
  let hasDiverged = false;
  const callBlocking = (call: Call): Answer => {
    const exchange = recorded.next().value;
    if (exchange === undefined) {
      unanswered ??= encodeMessage(call);
      return null;
    }
    hasDiverged ||= Buffer.compare(exchange.call, encodeMessage(call)) !== 0;
    return hasDiverged ? null : decodeMessage<Answer>(exchange.answer.slice());
  };
  const runTask = taskRunner({
    callBlocking,
    usedBytes: () => 0,
    collectGarbage: () => undefined,
  });
  // A task's calls depend on its step count, which depends on what its Lua interpreter has run before.
  withNewInterpreters(() => {
    for (const { task } of transcripts) runTask(decodeMessage(task.slice()));
  });
  if (hasDiverged)
    throw new Error('a task made different calls when it was given the same answers');
  return unanswered;
}
