/** Streams a history file into the linearizability checker, with a time budget per key. */
import { createReadStream } from 'node:fs';
import { createInterface } from 'node:readline';
import { RkvError } from '../common/errors.js';
import {
  HistoryError,
  type HistoryLine,
  isFaultLine,
  isRecordingLine,
  parseHistoryLine,
  type RecordingLine,
} from '../tools/verify/history.js';
import { HistoryChecker, type ShouldStop, type Verdict } from '../tools/verify/linearizability.js';

/** A key that takes longer than this to check is reported as undecided. */
export const KEY_BUDGET_MS = 10_000;

const FORMAT_HINT = 'one JSON object per line, as written by rkv bench --record';

function perKeyBudget(budgetMs: number): ShouldStop {
  let startedAt = 0;
  return (_, steps) => {
    if (steps === 0) startedAt = performance.now();
    return performance.now() - startedAt > budgetMs;
  };
}

export interface CheckedFile {
  readonly verdict: Verdict;
  /** The recording has no end marker, so operations that were in flight are missing. */
  readonly cutOff: boolean;
  /** Number of fault events in the history. */
  readonly faults: number;
  readonly elapsedMs: number;
}

/** Parses history lines and detects a truncated recording. */
class HistoryParser {
  #lineNumber = 0;
  /** `open`: a begin marker awaits its end marker. `truncated`: an end marker was missing. */
  #recording: 'none' | 'open' | 'truncated' = 'none';
  /**
   * Invalid JSON is tolerated only on the last line, where the recorder may have died mid-write.
   */
  #tornLineError: HistoryError | null = null;

  get cutOff(): boolean {
    return this.#recording !== 'none';
  }

  /** Returns null for a blank or torn line. Throws `HistoryError` for a malformed one. */
  parse(line: string): HistoryLine | null {
    this.#lineNumber += 1;
    if (line.trim() === '') return null;
    if (this.#tornLineError !== null) throw this.#tornLineError;
    try {
      const parsed = parseHistoryLine(line, this.#lineNumber);
      if (isRecordingLine(parsed)) this.#onMarker(parsed.recording);
      return parsed;
    } catch (error) {
      if (!(error instanceof HistoryError) || error.isJson || !this.cutOff) throw error;
      this.#tornLineError = error;
      return null;
    }
  }

  /** Recordings can be concatenated. If any of them is truncated, so is the whole history. */
  #onMarker(marker: RecordingLine['recording']): void {
    if (marker === 'begin') this.#recording = this.#recording === 'none' ? 'open' : 'truncated';
    else if (this.#recording === 'open') this.#recording = 'none';
  }
}

/** In a truncated history, a missing operation could explain an apparent violation. */
function downgradeViolations(verdict: Verdict): Verdict {
  if (verdict.kind !== 'violation') return verdict;
  const { operations, keys, violations, undecided } = verdict;
  const undecidedKeys = [...violations.map(({ key }) => key), ...undecided];
  return { kind: 'undecided', operations, keys, undecided: undecidedKeys };
}

/** Checks a history file. Rejects with `USAGE` if it is missing, malformed or empty. */
export async function checkHistoryFile(
  path: string,
  budgetMs: number = KEY_BUDGET_MS,
): Promise<CheckedFile> {
  const startedAt = performance.now();
  const checker = new HistoryChecker();
  const parser = new HistoryParser();
  let faults = 0;
  let operations = 0;
  const input = createReadStream(path);
  const lines = createInterface({ input, crlfDelay: Number.POSITIVE_INFINITY });
  const readError = new Promise<never>((_, reject) => input.once('error', reject));
  readError.catch(() => lines.close());
  const read = async (): Promise<void> => {
    for await (const line of lines) {
      const parsed = parser.parse(line);
      if (parsed === null || isRecordingLine(parsed)) continue;
      if (isFaultLine(parsed)) faults += 1;
      else {
        checker.add(parsed);
        operations += 1;
      }
    }
  };
  try {
    await Promise.race([readError, read()]);
  } catch (error) {
    throw toUsageError(path, error);
  } finally {
    input.destroy();
  }
  if (operations === 0) {
    throw new RkvError('USAGE', `${path} contains no operations`, { hint: FORMAT_HINT });
  }
  const { cutOff } = parser;
  const result = checker.check({
    shouldStop: perKeyBudget(budgetMs),
    ...(cutOff ? { maxCounterexamples: 0 } : {}),
  });
  const verdict = cutOff ? downgradeViolations(result) : result;
  return { verdict, cutOff, faults, elapsedMs: Math.round(performance.now() - startedAt) };
}

function toUsageError(path: string, error: unknown): Error {
  if (error instanceof HistoryError) {
    return new RkvError('USAGE', `${path} is not a valid history: ${error.message}`, {
      hint: FORMAT_HINT,
    });
  }
  const { code } = error as NodeJS.ErrnoException;
  if (code === undefined) return error as Error;
  return new RkvError('USAGE', `cannot read ${path}: ${code}`);
}
