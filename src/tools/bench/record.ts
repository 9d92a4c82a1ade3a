/** Records a benchmark's history in the format `rkv verify` reads. */

import { RkvError } from '../../common/errors.js';
import { LineFile } from '../../common/line-file.js';
import { Recording } from '../../common/recording.js';
import {
  formatHistoryLine,
  type HistoryOut,
  type HistoryResult,
  RECORDING_MARKS,
} from '../verify/history.js';
import { keyName } from './keys.js';
import type { Operation } from './types.js';
import { idOf } from './value.js';

/** Values are recorded as their write ID, which is short and unique. */
function outOf({ kind, answer }: Operation, word: string): HistoryOut {
  if (answer instanceof RkvError || answer.kind === 'failed') return { code: answer.code };
  if (kind === 'get') {
    if (answer.kind !== 'item') return { value: null };
    const id = idOf(answer.value, word);
    return { value: id === null ? Buffer.from(answer.value).toString('latin1') : String(id) };
  }
  return answer.kind === 'written' ? { applied: answer.applied } : {};
}

/** Unless definitely rejected, a write may have been applied (e.g. the replica stopped). */
function resultOf({ kind, answer }: Operation): HistoryResult {
  if (!(answer instanceof RkvError)) return answer.kind === 'failed' ? 'refused' : 'ok';
  return kind === 'get' || answer.kind === 'refused' || answer.kind === 'usage'
    ? 'refused'
    : 'unknown';
}

/** @param runId - Prefix of every value written by this run. */
export function historyLine(operation: Operation, word: string): string {
  const { caller, kind, key, id, callUs, returnUs } = operation;
  return formatHistoryLine({
    client: caller,
    op: kind,
    key: keyName(key),
    args: kind === 'set' ? [String(id)] : [],
    call: Math.floor(callUs),
    return: Math.ceil(returnUs),
    result: resultOf(operation),
    out: outOf(operation, word),
  });
}

/** Writes a run's history to a file. */
export class Recorder extends Recording {
  readonly #word: string;

  private constructor(file: LineFile, word: string) {
    super(file, RECORDING_MARKS);
    this.#word = word;
  }

  /** @throws {RkvError} `USAGE` if the file cannot be opened for writing. */
  static async open(path: string, word: string): Promise<Recorder> {
    const file = await LineFile.open(path).catch((error: Error) => {
      throw new RkvError('USAGE', `--record: ${error.message}`);
    });
    return new Recorder(file, word);
  }

  note(operation: Operation): void {
    this.write(historyLine(operation, this.#word));
  }
}
