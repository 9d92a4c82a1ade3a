/** The main thread's end of a worker thread. The other end is `worker-main.ts`. */
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { Worker } from 'node:worker_threads';
import {
  type Answer,
  type Call,
  type CommandWorker,
  decodeMessage,
  encodeMessage,
  type Job,
} from './protocol.js';

const MIB = 1024 * 1024;
/** Most of a handler's objects die young. */
const YOUNG_GENERATION_MIB = 48;

export class WorkerThread implements CommandWorker {
  #isAlive = true;
  /** At the end of the last job. */
  #usedBytes = 0;
  /** What a command leaves behind must not count against the next one's limit. */
  readonly #maxIdleBytes: number;
  readonly #worker: Worker;
  /** Counts the messages to the worker, which sleeps on it. */
  readonly #signal = new Int32Array(new SharedArrayBuffer(4));
  #job: {
    readonly serve: (call: Call) => Promise<Answer>;
    readonly resolve: (hasCompleted: boolean) => void;
    readonly reject: (error: unknown) => void;
  } | null = null;

  constructor(memoryBytes: number) {
    this.#maxIdleBytes = memoryBytes / 4;
    // This module is bundled, so its own location says nothing about the worker's.
    const root = dirname(createRequire(import.meta.url).resolve('rkv/package.json'));
    this.#worker = new Worker(join(root, 'dist/src/cluster/long/worker-main.js'), {
      workerData: this.#signal,
      execArgv: [],
      resourceLimits: {
        // Only a backstop. The worker checks its memory, because V8 may abort the process at this limit.
        maxOldGenerationSizeMb: 256 + Math.ceil((2 * memoryBytes) / MIB),
        maxYoungGenerationSizeMb: YOUNG_GENERATION_MIB,
      },
    });
    this.#worker.on('message', (message: Uint8Array | number) => {
      if (typeof message === 'number') {
        this.#usedBytes = message;
        this.#job?.resolve(true);
      } else void this.#job?.serve(decodeMessage(message)).then((answer) => this.#send(answer));
    });
    this.#worker.on('error', (error: NodeJS.ErrnoException) => {
      if (error.code !== 'ERR_WORKER_OUT_OF_MEMORY') this.#job?.reject(error);
      this.terminate();
    });
    this.#worker.on('exit', () => this.terminate());
    this.#worker.unref();
  }

  get isUsable(): boolean {
    return this.#isAlive && this.#usedBytes <= this.#maxIdleBytes;
  }

  run(job: Job, serve: (call: Call) => Promise<Answer>): Promise<boolean> {
    return new Promise<boolean>((resolve, reject) => {
      this.#job = { serve, resolve, reject };
      if (this.#isAlive) this.#send(job);
      else resolve(false);
    }).finally(() => {
      this.#job = null;
    });
  }

  terminate(): void {
    this.#isAlive = false;
    this.#job?.resolve(false);
    void this.#worker.terminate();
  }

  #send(message: Job | Answer): void {
    const bytes = encodeMessage(message);
    this.#worker.postMessage(bytes, [bytes.buffer as ArrayBuffer]);
    Atomics.add(this.#signal, 0, 1);
    Atomics.notify(this.#signal, 0);
  }
}
