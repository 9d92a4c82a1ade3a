/** Sends the parts of a multi-shard command with bounded concurrency and merges their replies. */

import { RkvError } from '../../common/errors.js';
import type { Reply } from '../../common/reply.js';
import { argsPerKey, type ReplyPart } from '../../kv/commands/fan-out.js';
import { type CommandSpec, isWrite } from '../../kv/commands/spec.js';
import { chunkParts } from './chunks.js';
import type { Part } from './partition.js';
import type { RoutedResponse } from './types.js';

export type SendPart = (
  part: Part,
  done: (response: RoutedResponse) => void,
  onRepartition: ((parts: readonly Part[]) => void) | null,
) => void;

/**
 * Reads that share a read index execute in one burst, so few run at once. Writes need more
 * concurrency to fill log entries; otherwise each would wait for its own fsync.
 */
const READ_CONCURRENCY_PER_SHARD = 4;
const WRITE_CONCURRENCY_PER_SHARD = 16;

export function planChunks(spec: CommandSpec, parts: readonly Part[]): ChunkPlan {
  const chunks = chunkParts(parts, argsPerKey(spec));
  return {
    chunks,
    concurrency:
      parts.length * (isWrite(spec) ? WRITE_CONCURRENCY_PER_SHARD : READ_CONCURRENCY_PER_SHARD),
  };
}

interface ChunkPlan {
  readonly chunks: readonly Part[];
  /** Maximum number of chunks in flight. */
  readonly concurrency: number;
}

/**
 * Runs all chunks. After a failure no more are started, and the command fails with
 * `OUTCOME_UNKNOWN` if any write may have been applied, or else with the first error. Multi-shard
 * commands are not atomic.
 */
export function scatterGather(
  spec: CommandSpec,
  merge: (parts: readonly ReplyPart[]) => Reply,
  { chunks: planned, concurrency }: ChunkPlan,
  send: SendPart,
  done: (response: RoutedResponse) => void,
): void {
  const chunks = [...planned];
  const replies: ReplyPart[] = [];
  let started = 0;
  let completed = 0;
  let applied = false;
  let failed = false;
  let error: RkvError | null = null;
  const finish = (): void => {
    for (const part of chunks.slice(started)) part.parent?.end();
    // Skip the array holes left by repartitioned chunks.
    const received = replies.filter(() => true);
    if (error === null) done(merge(received));
    else if (isWrite(spec) && applied && error.kind === 'refused') {
      const message = `the command was only partly applied because one shard rejected it: ${error.message}`;
      done(new RkvError('OUTCOME_UNKNOWN', message, { cause: error }));
    } else done(error);
  };
  const startNext = (): void => {
    const i = started++;
    const part = chunks[i] as Part;
    const onRepartition = (parts: readonly Part[]): void => {
      completed++;
      chunks.push(
        ...parts.map((child) => ({ ...child, positions: originalPositions(child, part) })),
      );
      if (failed) {
        if (completed === started) finish();
        return;
      }
      // Recheck each time: a part that completes synchronously starts the next one or finishes.
      for (const _ of parts) if (!failed && started < chunks.length) startNext();
    };
    const onResponse = (response: RoutedResponse): void => {
      completed++;
      if (response instanceof RkvError) {
        failed = true;
        if (error === null || response.kind === 'unknown') error = response;
      } else {
        applied = true;
        replies[i] = { reply: response as Reply, positions: part.positions };
      }
      if (!failed && started < chunks.length) startNext();
      else if (completed === started) finish();
    };
    send(part, onResponse, onRepartition);
  };
  while (!failed && started < Math.min(concurrency, chunks.length)) startNext();
}

/** Maps a child part's key positions to positions in the original command. */
const originalPositions = ({ positions }: Part, parent: Part): Part['positions'] =>
  positions?.map((at) => parent.positions?.[at] ?? at) ?? parent.positions;
