/** Writes a run's history: one line per operation and one per fault. */

import { RkvError } from '../../common/errors.js';
import { LineFile } from '../../common/line-file.js';
import { Recording } from '../../common/recording.js';
import { formatHistoryLine, type HistoryOp, RECORDING_MARKS } from '../verify/history.js';
import type { DoneFault, Witness } from './types.js';

/** A fault line has a `fault` field in place of `op`, and no key or reply. */
export function faultLine({ fault, what, nodes, callUs, returnUs, hits }: DoneFault): string {
  return JSON.stringify({
    fault: fault.kind,
    what,
    nodes,
    call: Math.floor(callUs),
    return: Math.ceil(returnUs),
    result: 'ok',
    hits,
  });
}

export class Recorder extends Recording implements Witness {
  /** Rejects with USAGE when the file cannot be written. */
  static async open(path: string): Promise<Recorder> {
    const file = await LineFile.open(path).catch((error: Error) => {
      throw new RkvError('USAGE', `--record: ${error.message}`);
    });
    return new Recorder(file, RECORDING_MARKS);
  }

  operation(op: HistoryOp): void {
    this.write(formatHistoryLine(op));
  }

  fault(done: DoneFault): void {
    this.write(faultLine(done));
  }
}
