/** The entry point of a worker thread. It never returns to its event loop, and ends by termination. */
import { getPriority, setPriority } from 'node:os';
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import {
  type MessagePort,
  parentPort,
  receiveMessageOnPort,
  workerData,
} from 'node:worker_threads';
import { adoptLuaModules } from '../../../kv/scripting/wasm.js';
import {
  type Answer,
  type Call,
  decodeMessage,
  encodeMessage,
  type WorkerData,
  type WorkerTask,
} from './protocol.js';
import { taskRunner } from './task-runner.js';

/** Gives the main thread about three times a worker's share of a contended core. */
const NICENESS = 5;
const MAX_NICENESS = 19;
/** Measured memory of a thread that V8's statistics omit: its stack, isolate and compiled code. */
const NATIVE_BYTES = 10 * 1024 * 1024;
/**
 * glibc maps a slab of this size separately, and so returns it when the thread ends. With Node's slabs, a
 * node keeps most of a large task's buffers resident. One small buffer can keep a whole slab alive, so
 * only a task whose buffers exceed `LARGE_SLAB_SHARE` of its limit uses them.
 */
const LARGE_SLAB_BYTES = 256 * 1024;
const LARGE_SLAB_SHARE = 1 / 8;
const DEFAULT_SLAB_BYTES = Buffer.poolSize;

let limitBytes = Infinity;
const port = parentPort as MessagePort;
const { signal, luaModules } = workerData as WorkerData;

function receive<Message extends WorkerTask | Answer>(): Message {
  for (;;) {
    const count = Atomics.load(signal, 0);
    const received = receiveMessageOnPort(port);
    if (received !== undefined) return decodeMessage(received.message);
    Atomics.wait(signal, 0, count);
  }
}

function callBlocking(call: Call): Answer {
  // Encoding a large output again would copy it twice.
  const bytes = call.kind === 'output' ? call.encoded : encodeMessage(call);
  port.postMessage(call.kind === 'output' ? call : bytes, [bytes.buffer as ArrayBuffer]);
  return receive();
}

/** Also adapts the slab size to the result. */
function usedBytes(): number {
  const heap = getHeapStatistics();
  const isLarge = heap.external_memory > LARGE_SLAB_SHARE * limitBytes;
  Buffer.poolSize = isLarge ? LARGE_SLAB_BYTES : DEFAULT_SLAB_BYTES;
  return NATIVE_BYTES + heap.total_physical_size + heap.external_memory;
}

function collectGarbage(): void {
  setFlagsFromString('--expose-gc');
  // Buffers are freed in the background, until the next collection waits for that.
  runInNewContext('gc(); gc()');
}

try {
  // On other systems, this would affect the whole process.
  if (process.platform === 'linux') setPriority(Math.min(getPriority() + NICENESS, MAX_NICENESS));
} catch {
  // A sandbox may forbid the system call.
}

// As in the main thread: V8 inlines a plain value, but calls Node's accessor at every use.
Object.defineProperty(globalThis, 'Buffer', { value: Buffer, writable: true });
adoptLuaModules(luaModules);

const runTask = taskRunner({ callBlocking, usedBytes, collectGarbage });
for (;;) {
  const task = receive<WorkerTask>();
  limitBytes = task.memoryBytes;
  runTask(task);
  port.postMessage(usedBytes());
}
