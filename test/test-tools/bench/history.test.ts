/** Tests the recorded history, especially which failed writes count as possibly applied. */

import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { ERRORS, type ErrorCode, RkvError } from '../../../src/common/errors.js';
import { historyLine } from '../../../src/test-tools/bench/history.js';
import type { Operation } from '../../../src/test-tools/bench/load.js';
import { HistoryRecorder } from '../../../src/test-tools/history-recorder.js';
import { RECORDING_BEGIN, RECORDING_END } from '../../../src/test-tools/verify/history.js';

const BASE = { client: 3, key: 7, callUs: 10.7, returnUs: 20.2 } as const;
const write = (reply: Operation['reply']): Operation => ({ ...BASE, kind: 'set', id: 5, reply });
const read = (reply: Operation['reply']): Operation => ({ ...BASE, kind: 'get', id: 0, reply });

const recordedResult = (operation: Operation): string =>
  (JSON.parse(historyLine(operation, 'test', 'bench:0000')) as { result: string }).result;

describe('a recorded run', () => {
  it('marks a write as refused only if it was definitely not applied', () => {
    const codes = Object.keys(ERRORS) as ErrorCode[];
    const refused = codes.filter((code) => {
      return recordedResult(write(new RkvError(code, 'why'))) === 'refused';
    });
    const definite = codes.filter((code) => ['refused', 'usage'].includes(ERRORS[code].kind));
    expect(refused).toEqual(definite);
    for (const code of ['OUTCOME_UNKNOWN', 'QUARANTINED', 'STORAGE_FAILED', 'INTERNAL'] as const) {
      expect(recordedResult(write(new RkvError(code, 'why')))).toBe('unknown');
    }
  });

  it('marks every failed read as refused', () => {
    for (const code of Object.keys(ERRORS) as ErrorCode[]) {
      expect(recordedResult(read(new RkvError(code, 'why')))).toBe('refused');
    }
  });

  it('rounds call times down and return times up', () => {
    const line = historyLine(write('OK'), 'test', 'bench:0000');
    expect(JSON.parse(line)).toMatchObject({ client: 3, op: 'set', call: 10, return: 21 });
  });

  it('has one line per operation between the begin and end markers', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'rkv-record-'));
    try {
      const recorder = await HistoryRecorder.open(join(folder, 'h'));
      recorder.write(historyLine(read(null), 'test', 'bench:0000'));
      recorder.write(historyLine(write(new RkvError('QUARANTINED', 'why')), 'test', 'bench:0000'));
      expect(await recorder.end()).toBeNull();
      const lines = (await readFile(join(folder, 'h'), 'utf8')).trimEnd().split('\n');
      expect([lines[0], lines.at(-1)]).toEqual([RECORDING_BEGIN, RECORDING_END]);
      const operations = lines.slice(1, -1).map((line) => JSON.parse(line) as { op: string });
      expect(operations.map(({ op }) => op)).toEqual(['get', 'set']);
      const badPath = HistoryRecorder.open(join(folder, 'no', 'h'));
      await expect(badPath).rejects.toMatchObject({ code: 'USAGE' });
    } finally {
      await rm(folder, { recursive: true });
    }
  });
});
