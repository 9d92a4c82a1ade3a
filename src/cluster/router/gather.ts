/**
 * Asks the parts of a command, so many at once, and puts their answers together by the catalogue's
 * rules.
 */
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
 * Reads of one round are looked up in one go when their index is applied, so few go together;
 * writes share entries, whose size is limited, and would wait for the disks in turn.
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
  /** The next one begins when one of so many is answered. */
  readonly atOnce: number;
}

/**
 * Waits for all pieces. When one fails no further one begins and the whole fails: `unknown` if a
 * write's outcome is, else the first error (pieces before it may have been applied: several shards
 * are not atomic).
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
    // Where a piece was taken apart there is a hole.
    const found = replies.filter(() => true);
    if (error === null) done(mergeReplies(row, request.command, found));
    else if (row.access === 'write' && applied && error.kind === 'refused') {
      const message = `a part was applied, another was refused: ${error.message}`;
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
      // Parts that are answered at once have begun the next ones already, or told the end.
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

/** The numbers that the keys of a part's part have in the whole command. */
const inWhole = ({ positions }: Part, of: Part): Part['positions'] =>
  positions?.map((at) => of.positions?.[at] ?? at) ?? of.positions;
