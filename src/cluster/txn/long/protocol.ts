/**
 * The messages between the main thread and a worker. The worker makes one call at a time, and waits for
 * its answer.
 *
 * @see docs/internals/long-commands.md
 */

import type { ErrorReply } from '../../../api/reply.js';
import { ByteReader, ByteWriter } from '../../../common/byte-codec.js';
import { readValue, writeValue } from '../../../kv/entry/value.js';
import type { Execution } from '../../../kv/execution/execute.js';
import type { Growth } from '../../../kv/growth.js';
import type { NewChunk } from '../../../kv/operation.js';
import type { LuaModules } from '../../../kv/scripting/wasm.js';
import type { Fetch, Fetched, SourceSettings } from '../remote-source.js';

/** What every task has reserved when it starts: a new thread, with room for a modest command. */
export const MIN_WORKER_BYTES = 40 * 1024 * 1024;
/** The memory of a decoded argument or reply item, apart from its bytes. */
export const ITEM_HEAP_BYTES = 112;

/** What a worker thread starts with. */
export interface WorkerData {
  /** Counts the messages to the worker, which sleeps on it. */
  readonly signal: Int32Array;
  readonly luaModules: LuaModules | null;
}

/** One attempt at a request. */
export interface WorkerTask extends SourceSettings {
  /**
   * See `encodeRequestInSteps`. A group is a long command with its companions. Null repeats the last
   * request, starting with the keys that it opened.
   */
  readonly request: Uint8Array | null;
  /** True for a write, and for a group's first read if another try of the group may commit. */
  readonly logsIntent: boolean;
  /** Whether a large reply is sent in parts. */
  readonly streams: boolean;
  readonly seed: number;
  readonly chunkEdits: number;
  /** See `Budget.companionSteps`. */
  readonly companionSteps: number;
  /** The most memory that the task can reserve. */
  readonly memoryBytes: number;
}

/** The result of a handler that has completed. */
export interface Output {
  readonly kind: 'output';
  /** The results, each written by `writeResult`, in a buffer of their own. */
  readonly encoded: Uint8Array;
  /** How many of them belong to companions. Null if the task had none, or failed as a whole. */
  readonly companionCount: number | null;
  /** As measured by `replyBytes`. */
  readonly bytes: number;
  readonly itemCount: number;
  /** Empty if the handler has written nothing. */
  readonly growth: Growth;
  readonly effects: Pick<Execution, 'flushes' | 'keySetChanges'>;
  /** Whether the parts that were sent replace the result's reply. */
  readonly isStreamed: boolean;
}

export type Call =
  | Fetch
  | Output
  /** A `ReplyPart`, written by `encodeReply`. */
  | { readonly kind: 'part'; readonly encoded: Uint8Array; readonly isFirst: boolean }
  | { readonly kind: 'stage'; readonly chunks: readonly NewChunk[] }
  /** Asks to raise the task's reservation to this total. The answer says whether it was raised. */
  | { readonly kind: 'reserve'; readonly bytes: number }
  /** The task cannot continue without this total. */
  | { readonly kind: 'out-of-memory'; readonly bytes: number }
  /** The command has exceeded another limit, and must end with this reply. */
  | { readonly kind: 'stop'; readonly error: ErrorReply };

/** The data for a `Fetch`, or whether any other call has succeeded. Null ends the task. */
export type Answer = Fetched | boolean | null;

/** Runs the tasks of one command at a time. The simulator has a deterministic implementation. */
export interface CommandWorker {
  /** False once the worker has been terminated or has exited. */
  readonly isUsable: boolean;
  /** The worker's memory at the end of the last task. */
  readonly usedBytes: number;
  /**
   * @param serve - Never rejects.
   * @returns False if the worker was terminated, or ran out of memory.
   * @throws If the worker has a bug.
   */
  run(task: WorkerTask, serve: (call: Call) => Promise<Answer>): Promise<boolean>;
  /** Resolves once its memory is free. Idempotent. */
  terminate(): Promise<void>;
}

const writer = new ByteWriter();

/** The result has a buffer of its own, which can be transferred to another thread. */
export function encodeMessage(message: WorkerTask | Call | Answer): Uint8Array {
  writer.reset();
  writeValue(writer, message);
  const bytes = new Uint8Array(writer.buffer.subarray(0, writer.offset));
  writer.reset();
  return bytes;
}

export const decodeMessage = <Message extends WorkerTask | Call | Answer>(
  bytes: Uint8Array,
): Message => readValue(new ByteReader(bytes)) as Message;
