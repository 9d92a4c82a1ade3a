/** Implements `rkv verify`: checks a history file, and formats the verdict as text or JSON. */

import { systemClock } from '../common/clock.js';
import { RkvError } from '../common/errors.js';
import { checkJsonLimits, overLimit, readChunks, readLines } from '../common/user-file.js';
import {
  formatHistoryLine,
  HistoryError,
  type HistoryLine,
  type HistoryOp,
  isFaultLine,
  isRecordingLine,
  parseHistoryLine,
} from '../test-tools/verify/history.js';
import {
  HistoryChecker,
  perKeyBudget,
  type Verdict,
  type Violation,
} from '../test-tools/verify/linearizability.js';

const FORMAT_HINT = 'one JSON object per line, as written by rkv bench --record';

/** Fits an operation with the largest value and an equally large reply. */
const LINE_LIMIT = { of: 'a line of a history', maxBytes: 32 * 1024 * 1024, maxValues: 4096 };
/** The checker holds every operation in memory. */
const FILE_LIMIT = { of: 'a history', maxBytes: 1024 * 1024 * 1024, maxLines: 5_000_000 };

export interface CheckedFile {
  readonly verdict: Verdict;
  /** The recording has no end marker, so operations that were in flight are missing. */
  readonly cutOff: boolean;
  /** Number of fault events in the history. */
  readonly faults: number;
  readonly elapsedMs: number;
}

/** Adds the operations of a history to the checker. Throws `HistoryError` for a malformed line. */
async function readHistory(path: string, checker: HistoryChecker, limit: typeof FILE_LIMIT) {
  const lines = readLines(readChunks(path, limit), path, LINE_LIMIT, true);
  // `open`: a begin marker awaits its end marker. `truncated`: an end marker was missing.
  let recording: 'none' | 'open' | 'truncated' = 'none';
  // Invalid JSON is tolerated only on the last line, where the recorder may have died mid-write.
  let tornLineError: HistoryError | null = null;
  const counts = { operations: 0, faults: 0 };
  for await (const { text, number } of lines) {
    if (number > limit.maxLines) throw overLimit(path, `${limit.maxLines} lines`, limit);
    if (text.trim() === '') continue;
    if (tornLineError !== null) throw tornLineError;
    const { isClosed } = checkJsonLimits(text, `${path}, line ${number}`, LINE_LIMIT);
    let parsed: HistoryLine;
    try {
      parsed = parseHistoryLine(text, number);
    } catch (error) {
      // A power loss can also leave a line of zeros.
      const isTorn = recording !== 'none' && (!isClosed || text.includes('\0'));
      if (!(error instanceof HistoryError && isTorn)) throw error;
      tornLineError = error;
      continue;
    }
    if (isRecordingLine(parsed)) {
      // Recordings can be concatenated. If any of them is truncated, so is the whole history.
      if (parsed.recording === 'begin') recording = recording === 'none' ? 'open' : 'truncated';
      else if (recording === 'open') recording = 'none';
    } else if (isFaultLine(parsed)) counts.faults += 1;
    else {
      checker.add(parsed);
      counts.operations += 1;
    }
  }
  return { ...counts, cutOff: recording !== 'none' };
}

/** In a truncated history, a missing operation could explain an apparent violation. */
function downgradeViolations(verdict: Verdict): Verdict {
  if (verdict.kind !== 'violation') return verdict;
  const { operations, keys, violations, undecided } = verdict;
  const undecidedKeys = [...violations.map(({ key }) => key), ...undecided];
  return { kind: 'undecided', operations, keys, undecided: undecidedKeys };
}

/**
 * Streams a history file into the linearizability checker, with a time budget per key.
 * Rejects with `USAGE` if it is missing, malformed or empty, or with `LIMIT`.
 */
export async function checkHistoryFile(
  path: string,
  budgetMs?: number,
  limit = FILE_LIMIT,
): Promise<CheckedFile> {
  const startedAt = performance.now();
  const checker = new HistoryChecker();
  const { operations, faults, cutOff } = await readHistory(path, checker, limit).catch((error) => {
    if (!(error instanceof HistoryError)) throw error;
    throw new RkvError('USAGE', `${path} is not a valid history: ${error.message}`, {
      hint: FORMAT_HINT,
    });
  });
  if (operations === 0) {
    throw new RkvError('USAGE', `${path} contains no operations`, { hint: FORMAT_HINT });
  }
  const result = checker.check({
    shouldStop: perKeyBudget(systemClock, budgetMs),
    ...(cutOff ? { maxCounterexamples: 0 } : {}),
  });
  const verdict = cutOff ? downgradeViolations(result) : result;
  return { verdict, cutOff, faults, elapsedMs: Math.round(performance.now() - startedAt) };
}

const MAX_LISTED_KEYS = 5;

export const VERDICT_EXIT_CODES = { linearizable: 0, violation: 8, undecided: 5 } as const;

const truncate = (text: string): string => (text.length <= 60 ? text : `${text.slice(0, 57)}...`);

function formatResult({ result, out }: HistoryOp): string {
  if (result !== 'ok') return result;
  const fields = Object.entries(out).map(([name, value]) =>
    name === 'value' ? JSON.stringify(value) : `${name} ${JSON.stringify(value)}`,
  );
  return fields.length === 0 ? 'ok' : truncate(fields.join(', '));
}

/** Formats one operation on one line, with times in µs. */
function formatOperation(op: HistoryOp): string {
  const tokens = [op.op, ...op.args.map((arg) => JSON.stringify(arg))];
  const interval = `${op.call} to ${op.return}`;
  return `  ${interval}  client ${op.client}  ${truncate(tokens.join(' '))} -> ${formatResult(op)}`;
}

function violationText({ key, part, at }: Violation): string {
  if (part.length === 0) return `key ${JSON.stringify(key)}: also not linearizable`;
  const head = `key ${JSON.stringify(key)}: these ${part.length} operations are not linearizable`;
  return [`${head} (by ${at} µs)`, ...part.map(formatOperation)].join('\n');
}

function keyList(keys: readonly string[]): string {
  const listed = keys.slice(0, MAX_LISTED_KEYS).map((key) => JSON.stringify(key));
  const more = keys.length - listed.length;
  return `${listed.join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
}

const TRUNCATED_NOTE = 'the recording is truncated, so in-flight operations are missing';

export function verdictText({ verdict, cutOff, faults, elapsedMs }: CheckedFile): string {
  const { operations, keys } = verdict;
  const faultCount = faults === 0 ? '' : `, ${faults} faults injected`;
  const summary = `${operations} operations on ${keys} keys${faultCount}, ${elapsedMs / 1000} s`;
  switch (verdict.kind) {
    case 'linearizable':
      return `linearizable: ${summary}${cutOff ? `; ${TRUNCATED_NOTE}` : ''}`;
    case 'undecided':
      return cutOff
        ? `undecided: ${keyList(verdict.undecided)}: ${TRUNCATED_NOTE}; ${summary}`
        : `undecided: timed out checking ${keyList(verdict.undecided)}; ${summary}`;
    case 'violation': {
      const lines = verdict.violations.map(violationText);
      const undecided = verdict.undecided;
      if (undecided.length > 0) lines.push(`also undecided: ${keyList(undecided)}`);
      return [`violation: ${summary}`, ...lines].join('\n');
    }
  }
}

/** Builds the JSON output. The operations in `part` use the history file format. */
export function verdictObject({ verdict, cutOff, faults, elapsedMs }: CheckedFile): object {
  const { kind, operations, keys } = verdict;
  const violations = verdict.kind === 'violation' ? verdict.violations : [];
  return {
    verdict: kind,
    operations,
    keys,
    faults,
    cutOff,
    elapsedMs,
    violations: violations.map(({ key, part, at }) => ({
      key,
      atUs: at,
      part: part.map((op) => JSON.parse(formatHistoryLine(op))),
    })),
    undecided: verdict.kind === 'linearizable' ? [] : verdict.undecided,
  };
}
