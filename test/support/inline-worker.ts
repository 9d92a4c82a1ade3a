/** A deterministic stand-in for a worker thread. */
import { JobRunner } from '../../src/cluster/long/job-runner.js';
import {
  type Answer,
  type Call,
  type CommandWorker,
  decodeMessage,
  encodeMessage,
  type Job,
} from '../../src/cluster/long/protocol.js';

const copy = <Message extends Job | Call | Answer>(message: Message): Message =>
  decodeMessage(encodeMessage(message));

/**
 * Runs jobs on the calling thread, in no time. It cannot block, so a handler that needs data is run
 * again once that has arrived. It cannot stop a script that never ends.
 */
export class InlineWorker implements CommandWorker {
  isUsable = true;
  readonly #runner = new JobRunner({ exceedsMemory: () => false });
  #onTerminated: (() => void) | null = null;

  run(job: Job, serve: (call: Call) => Promise<Answer>): Promise<boolean> {
    return new Promise((resolve, reject) => {
      this.#onTerminated = () => resolve(false);
      this.#run(job, serve).then(resolve, reject);
    });
  }

  terminate(): void {
    this.isUsable = false;
    this.#onTerminated?.();
  }

  async #run(job: Job, serve: (call: Call) => Promise<Answer>): Promise<boolean> {
    const calls = this.#runner.run(copy(job));
    for (let answer: Answer = null; this.isUsable; ) {
      const next = calls.next(answer);
      if (next.done) return true;
      answer = copy(await serve(copy(next.value)));
    }
    return false;
  }
}
