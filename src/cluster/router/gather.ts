/** Sends the parts of a multi-shard command with bounded concurrency and merges their replies. */
import { mergeReplies, type ReplyPart } from '../../common/commands/route.js';
import type { CommandRow } from '../../common/commands/row.js';
import { RkvError } from '../../common/errors.js';
import type { Reply } from '../../common/reply.js';
import type { Part } from './parts.js';
import { inPieces } from './pieces.js';
import type { RoutedAnswer, RoutedRequest } from './types.js';

export type Each = (
  part: Part,
  done: (answer: RoutedAnswer) => void,
  onCut: (parts: readonly Part[]) => void,
) => void;

/**
 * Reads that share a read index execute in one burst, so few run at once. Writes need more
 * concurrency to fill log entries; otherwise each would wait for its own fsync.
 */
const READS_AT_ONCE = 4;
const WRITES_AT_ONCE = 16;

export function piecesOf(row: CommandRow, split: readonly Part[]): Pieces {
  const pieces = inPieces(split, row.positionals.length);
  return {
    pieces,
    atOnce: split.length * (row.access === 'write' ? WRITES_AT_ONCE : READS_AT_ONCE),
  };
}

interface Pieces {
  readonly pieces: readonly Part[];
  /** Maximum number of chunks in flight. */
  readonly atOnce: number;
}

/**
 * Runs all chunks. After a failure no more are started, and the command fails with
 * `OUTCOME_UNKNOWN` if any write may have been applied, or else with the first error. Multi-shard
 * commands are not atomic.
 */
export function gather(
  request: RoutedRequest,
  row: CommandRow,
  { pieces: planned, atOnce }: Pieces,
  attempt: Each,
  done: (answer: RoutedAnswer) => void,
): void {
  const pieces = [...planned];
  const replies: ReplyPart[] = [];
  let begun = 0;
  let answered = 0;
  let applied = false;
  let failed = false;
  let error: RkvError | null = null;
  const finish = (): void => {
    for (const part of pieces.slice(begun)) part.before?.end();
    // Skip the array holes left by repartitioned chunks.
    const found = replies.filter(() => true);
    if (error === null) done(mergeReplies(row, request.command, found));
    else if (row.access === 'write' && applied && error.kind === 'refused') {
      const message = `the command was only partly applied because one shard rejected it: ${error.message}`;
      done(new RkvError('OUTCOME_UNKNOWN', message, { cause: error }));
    } else done(error);
  };
  const begin = (): void => {
    const i = begun++;
    const part = pieces[i] as Part;
    const onCut = (parts: readonly Part[]): void => {
      answered++;
      pieces.push(...parts.map((one) => ({ ...one, positions: inWhole(one, part) })));
      if (failed) {
        if (answered === begun) finish();
        return;
      }
      // Recheck each time: a part that completes synchronously starts the next one or finishes.
      for (const _ of parts) if (!failed && begun < pieces.length) begin();
    };
    const onAnswer = (answer: RoutedAnswer): void => {
      answered++;
      if (answer instanceof RkvError) {
        failed = true;
        if (error === null || answer.kind === 'unknown') error = answer;
      } else {
        applied = true;
        replies[i] = { reply: answer as Reply, positions: part.positions };
      }
      if (!failed && begun < pieces.length) begin();
      else if (answered === begun) finish();
    };
    attempt(part, onAnswer, onCut);
  };
  while (!failed && begun < Math.min(atOnce, pieces.length)) begin();
}

/** Maps a child part's key positions to positions in the original command. */
const inWhole = ({ positions }: Part, of: Part): Part['positions'] =>
  positions?.map((at) => of.positions?.[at] ?? at) ?? of.positions;
