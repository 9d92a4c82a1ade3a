/** Writes a run's history: one line per operation and one per fault. */

import { RkvError } from '../../common/errors.js';
import { LineFile } from '../../common/line-file.js';
import { Recording } from '../../common/recording.js';
import { formatHistoryLine, type HistoryOp, RECORDING_MARKERS } from '../verify/history.js';
import type { CompletedFault, RunObserver } from './types.js';

/** A fault line has a `fault` field in place of `op`, and no key or reply. */
export function faultLine({
  fault,
  description,
  nodes,
  callUs,
  returnUs,
  hits,
}: CompletedFault): string {
  return JSON.stringify({
    fault: fault.kind,
    what: description,
    nodes,
    call: Math.floor(callUs),
    return: Math.ceil(returnUs),
    result: 'ok',
    hits,
  });
}

export class Recorder extends Recording implements RunObserver {
  /** Rejects with USAGE when the file cannot be written. */
  static async open(path: string): Promise<Recorder> {
    const file = await LineFile.open(path).catch((error: Error) => {
      throw new RkvError('USAGE', `--record: ${error.message}`);
    });
    return new Recorder(file, RECORDING_MARKERS);
  }

  operation(op: HistoryOp): void {
    this.write(formatHistoryLine(op));
  }

  fault(done: CompletedFault): void {
    this.write(faultLine(done));
  }
}
