/** The main thread's end of a worker thread. The other end is `worker-main.ts`. */

import { setFlagsFromString } from 'node:v8';
import { Worker } from 'node:worker_threads';
import { PACKAGE_ROOT } from '../../../config/release.js';
import { compiledLuaModules } from '../../../kv/scripting/wasm.js';
import {
  type Answer,
  type Call,
  type CommandWorker,
  decodeMessage,
  encodeMessage,
  type WorkerData,
  type WorkerTask,
} from './protocol.js';

const MIB = 1024 * 1024;
/** Most of a handler's objects die young, but the full size would take a fifth of a small budget. */
const youngGenerationMib = (memoryBytes: number): number => (memoryBytes < 512 * MIB ? 12 : 48);

export class WorkerThread implements CommandWorker {
  isUsable = true;
  usedBytes = 0;
  readonly #exited: Promise<void>;
  readonly #worker: Worker;
  readonly #signal = new Int32Array(new SharedArrayBuffer(4));
  #task: {
    readonly serve: (call: Call) => Promise<Answer>;
    readonly resolve: (hasCompleted: boolean) => void;
    readonly reject: (error: unknown) => void;
  } | null = null;

  constructor(memoryBytes: number) {
    // The main thread's heap is set up already, and its flag would override the limit below.
    setFlagsFromString('--max-semi-space-size=0');
    // This module is bundled, so its own location says nothing about the worker's.
    this.#worker = new Worker(new URL('dist/src/cluster/txn/long/worker-main.js', PACKAGE_ROOT), {
      workerData: { signal: this.#signal, luaModules: compiledLuaModules() } satisfies WorkerData,
      execArgv: [],
      resourceLimits: {
        // Only a backstop. The worker checks its memory, because V8 may abort the process at this limit.
        maxOldGenerationSizeMb: 256 + Math.ceil((2 * memoryBytes) / MIB),
        maxYoungGenerationSizeMb: youngGenerationMib(memoryBytes),
      },
    });
    this.#worker.on('message', (message: Uint8Array | Call | number) => {
      if (typeof message === 'number') {
        this.usedBytes = message;
        this.#task?.resolve(true);
      } else {
        const call = message instanceof Uint8Array ? decodeMessage<Call>(message) : message;
        void this.#task?.serve(call).then((answer) => this.#send(answer));
      }
    });
    this.#worker.on('error', (error: NodeJS.ErrnoException) => {
      if (error.code !== 'ERR_WORKER_OUT_OF_MEMORY') this.#task?.reject(error);
      void this.terminate();
    });
    this.#exited = new Promise((resolve) => this.#worker.on('exit', () => resolve()));
    this.#worker.on('exit', () => this.terminate());
    this.#worker.unref();
  }

  run(task: WorkerTask, serve: (call: Call) => Promise<Answer>): Promise<boolean> {
    return new Promise<boolean>((resolve, reject) => {
      this.#task = { serve, resolve, reject };
      if (this.isUsable) this.#send(task);
      else resolve(false);
    }).finally(() => {
      this.#task = null;
    });
  }

  terminate(): Promise<void> {
    this.isUsable = false;
    this.#task?.resolve(false);
    void this.#worker.terminate();
    return this.#exited;
  }

  #send(message: WorkerTask | Answer): void {
    const bytes = encodeMessage(message);
    this.#worker.postMessage(bytes, [bytes.buffer as ArrayBuffer]);
    Atomics.add(this.#signal, 0, 1);
    Atomics.notify(this.#signal, 0);
  }
}
