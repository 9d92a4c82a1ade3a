/** Reads a recorded history line by line into the checker, and watches the time of each key. */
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

/** A key that takes longer is undecided. */
export const KEY_BUDGET_MS = 10_000;

const FORMAT_HINT = 'one JSON object per line, as rkv bench --record writes them';

function perKeyBudget(budgetMs: number): ShouldStop {
  let beganAt = 0;
  return (_, steps) => {
    if (steps === 0) beganAt = performance.now();
    return performance.now() - beganAt > budgetMs;
  };
}

export interface CheckedFile {
  readonly verdict: Verdict;
  /** rkv recorded it and did not come to the end: what was on its way is missing. */
  readonly cutOff: boolean;
  /** Lines that tell of faults. */
  readonly faults: number;
  readonly elapsedMs: number;
}

/** Reads line after line, and knows at the end whether a recording of rkv was cut off. */
class HistoryLines {
  #number = 0;
  #recording: 'none' | 'open' | 'cut' = 'none';
  /**
   * What is no JSON may be where the recorder ended in the midst of a line: then it is the last.
   */
  #torn: HistoryError | null = null;

  get cutOff(): boolean {
    return this.#recording !== 'none';
  }

  /** Null: nothing stands there. Throws HistoryError. */
  parse(line: string): HistoryLine | null {
    this.#number += 1;
    if (line.trim() === '') return null;
    if (this.#torn !== null) throw this.#torn;
    try {
      const parsed = parseHistoryLine(line, this.#number);
      if (isRecordingLine(parsed)) this.#onMark(parsed.recording);
      return parsed;
    } catch (error) {
      if (!(error instanceof HistoryError) || error.isJson || !this.cutOff) throw error;
      this.#torn = error;
      return null;
    }
  }

  /** Files may have been put together: one that was cut off leaves the whole without its end. */
  #onMark(mark: RecordingLine['recording']): void {
    if (mark === 'begin') this.#recording = this.#recording === 'none' ? 'open' : 'cut';
    else if (this.#recording === 'open') this.#recording = 'none';
  }
}

/** What no order explains may be explained by an operation that is missing. */
function withoutItsEnd(verdict: Verdict): Verdict {
  if (verdict.kind !== 'violation') return verdict;
  const { operations, keys, violations, undecided } = verdict;
  const open = [...violations.map(({ key }) => key), ...undecided];
  return { kind: 'undecided', operations, keys, undecided: open };
}

/** Rejects with USAGE when the file is missing, no history or empty. */
export async function checkHistoryFile(
  path: string,
  budgetMs: number = KEY_BUDGET_MS,
): Promise<CheckedFile> {
  const beganAt = performance.now();
  const checker = new HistoryChecker();
  const history = new HistoryLines();
  let faults = 0;
  let operations = 0;
  const input = createReadStream(path);
  const lines = createInterface({ input, crlfDelay: Number.POSITIVE_INFINITY });
  const broken = new Promise<never>((_, reject) => input.once('error', reject));
  broken.catch(() => lines.close());
  const read = async (): Promise<void> => {
    for await (const line of lines) {
      const parsed = history.parse(line);
      if (parsed === null || isRecordingLine(parsed)) continue;
      if (isFaultLine(parsed)) faults += 1;
      else {
        checker.add(parsed);
        operations += 1;
      }
    }
  };
  try {
    await Promise.race([broken, read()]);
  } catch (error) {
    throw notAHistory(path, error);
  } finally {
    input.destroy();
  }
  if (operations === 0) {
    throw new RkvError('USAGE', `${path} holds no operation`, { hint: FORMAT_HINT });
  }
  const { cutOff } = history;
  const found = checker.check({
    shouldStop: perKeyBudget(budgetMs),
    ...(cutOff ? { maxCounterexamples: 0 } : {}),
  });
  const verdict = cutOff ? withoutItsEnd(found) : found;
  return { verdict, cutOff, faults, elapsedMs: Math.round(performance.now() - beganAt) };
}

function notAHistory(path: string, error: unknown): Error {
  if (error instanceof HistoryError) {
    return new RkvError('USAGE', `${path} is not a history: ${error.message}`, {
      hint: FORMAT_HINT,
    });
  }
  const { code } = error as NodeJS.ErrnoException;
  if (code === undefined) return error as Error;
  return new RkvError('USAGE', `cannot read ${path}: ${code}`);
}
