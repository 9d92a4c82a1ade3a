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
import { JobRunner } from './job-runner.js';
import { type Answer, type Call, decodeMessage, encodeMessage, type Job } from './protocol.js';

/** Gives the main thread about three times a worker's share of a contended core. */
const NICENESS = 5;
const MAX_NICENESS = 19;
/** After a collection, the next one waits until memory has grown by this factor. */
const HEAP_GROWTH = 1.25;

const port = parentPort as MessagePort;
const signal = workerData as Int32Array;

function receive<Message extends Job | Answer>(): Message {
  for (;;) {
    const count = Atomics.load(signal, 0);
    const received = receiveMessageOnPort(port);
    if (received !== undefined) return decodeMessage(received.message);
    Atomics.wait(signal, 0, count);
  }
}

function callBlocking(call: Call): Answer {
  const bytes = encodeMessage(call);
  port.postMessage(bytes, [bytes.buffer as ArrayBuffer]);
  return receive();
}

function usedBytes(): number {
  const heap = getHeapStatistics();
  return heap.used_heap_size + heap.external_memory;
}

let collectAbove = 0;

/** Garbage does not count, so the outcome does not depend on when V8 last collected it. */
function exceedsMemory(limit: number): boolean {
  if (usedBytes() <= Math.max(limit, collectAbove)) return false;
  setFlagsFromString('--expose-gc');
  // Buffers are freed in the background, until the next collection waits for that.
  runInNewContext('gc(); gc()');
  const used = usedBytes();
  collectAbove = Math.min(used, limit) * HEAP_GROWTH;
  return used > limit;
}

try {
  // On other systems, this would affect the whole process.
  if (process.platform === 'linux') setPriority(Math.min(getPriority() + NICENESS, MAX_NICENESS));
} catch {
  // A sandbox may forbid the system call.
}

const runner = new JobRunner({ callBlocking, exceedsMemory });
for (;;) {
  runner.run(receive<Job>());
  port.postMessage(usedBytes());
}
