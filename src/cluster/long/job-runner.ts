/** A worker's side of an attempt: locks the known keys, runs the handler and hands over its output. */
import { must } from '../../common/assert.js';
import { ByteReader, ByteWriter } from '../../common/byte-codec.js';
import { toRkvError } from '../../common/errors.js';
import {
  type ErrorReply,
  errorReply,
  ITEM_OVERHEAD_BYTES,
  replyBytes,
  type SingleResult,
  toRecorded,
} from '../../common/reply.js';
import { runToEnd } from '../../common/steps.js';
import { writeResult } from '../../kv/entry/reply.js';
import { chunkBytes, FULL_CHUNK_WEIGHT, toKeyId } from '../../kv/locks/intent.js';
import { declaredKeys, type GroupMember } from '../../kv/request.js';
import { type Execution, execute, failedExecution } from '../../kv/txn/execute.js';
import { readWork } from '../peers/forward-codec.js';
import { toChunks } from './chunks.js';
import type { Answer, Call, Job, NewChunk } from './protocol.js';
import { type BucketKey, type Host, WorkerSource } from './worker-source.js';

/** Fits in a log entry. Only keys that pass their collections on to each other can exceed it. */
const MAX_CHUNK_BYTES = 12 * 1024 * 1024;
const TOO_MANY_RENAMES = errorReply(
  'TOO_LARGE',
  'ERR a chain of keys that are renamed to each other is limited to 12 MiB of names; nothing was written',
);

function* stop(error: ErrorReply): Generator<Call, void, Answer> {
  yield { kind: 'stop', error };
}

export class JobRunner {
  readonly #host: Host;
  /** The last request, with the keys that it has declared or opened. */
  #last: { readonly request: GroupMember; readonly keys: Iterable<BucketKey> } | null = null;

  constructor(host: Host) {
    this.#host = host;
  }

  /** Yields the calls that are made outside of the handler. Send it their answers. */
  *run(job: Job): Generator<Call, void, Answer> {
    if (job.request !== null) this.#last = parse(job.request);
    const { request, keys } = must(this.#last, 'the request to repeat');
    const source = new WorkerSource(job, this.#host);
    this.#last = { request, keys: source.footprint };
    if (!(yield* source.start(keys))) return;
    let execution: Execution;
    do {
      if (!(yield* source.beginRun())) return;
      try {
        execution = execute(source, request, job.seed, source);
      } catch (thrown) {
        execution = failedExecution(request, toRkvError(thrown));
      }
    } while (!source.isRunValid);
    if (source.hasHitMemoryLimit) return yield* stop(job.memoryLimit);
    const { result } = execution;
    const [mutations = []] = execution.writes;
    const out = new ByteWriter();
    writeResult(out, result as SingleResult);
    const encoded = out.buffer.subarray(0, out.offset);
    const bytes = replyBytes(toRecorded(result));
    const itemCount = replyBytes(toRecorded(result), ITEM_OVERHEAD_BYTES + 1) - bytes;
    const hasWrites = mutations.length > 0;
    const accepted = yield { kind: 'result', encoded, bytes, itemCount, hasWrites };
    if (accepted === null || !job.isWrite) return;
    let chunks: NewChunk[] = [];
    let weight = 0;
    for (const chunk of toChunks(source.openedKeys(), mutations, source.revision, job.chunkEdits)) {
      if (chunkBytes({ ...chunk, id: '' }) > MAX_CHUNK_BYTES) return yield* stop(TOO_MANY_RENAMES);
      if (weight + chunk.weight > 2 * FULL_CHUNK_WEIGHT && chunks.length > 0) {
        if ((yield { kind: 'stage', chunks }) === null) return;
        [chunks, weight] = [[], 0];
      }
      chunks.push(chunk);
      weight += chunk.weight;
    }
    if (chunks.length > 0) yield { kind: 'stage', chunks };
  }
}

function parse(encoded: Uint8Array) {
  const request = runToEnd(readWork(new ByteReader(encoded))) as GroupMember;
  const keys = declaredKeys(request).map((ref) => ({ id: toKeyId(ref), bucket: ref.bucket }));
  return { request, keys };
}
