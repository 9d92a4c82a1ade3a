/** Exit codes and output of `rkv verify`, including on a recording from a real node. */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Command } from '@oclif/core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import Bench from '../../commands/bench.js';
import Verify from '../../commands/verify.js';
import { checkHistoryFile, verdictObject, verdictText } from '../../src/cli/verify.js';
import { startNode } from '../../src/index.js';
import {
  formatHistoryLine,
  type HistoryOp,
  RECORDING_BEGIN,
  RECORDING_END,
} from '../../src/test-tools/verify/history.js';
import { generateHistory } from '../test-tools/verify/generate.js';
import { op, saw } from '../test-tools/verify/support.js';
import { runCommand } from './support/run.js';

let dir = '';
beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), 'rkv-verify-'));
});
afterAll(() => rm(dir, { recursive: true, force: true }));

const verify = (...argv: string[]) => runCommand(Verify as unknown as typeof Command, argv);

async function file(name: string, lines: readonly (HistoryOp | string)[]): Promise<string> {
  const path = join(dir, name);
  const text = lines.map((line) => (typeof line === 'string' ? line : formatHistoryLine(line)));
  await writeFile(path, `${text.join('\n')}\n`);
  return path;
}

const STALE = [
  op('set old', 0, 1, { applied: true }, { client: 7 }),
  op('get', 2, 3, saw('old')),
  op('set new', 4, 5, { applied: true }),
  op('get', 6, 7, saw('old'), { client: 9 }),
];
const FAULT = '{"fault":"kill","what":"node 2","nodes":[2],"call":1,"return":2,"result":"ok"}';

describe('rkv verify', () => {
  it('exits 0 on a linearizable history, with faults in it', async () => {
    const path = await file('good.jsonl', [...STALE.slice(0, 3), '', FAULT]);
    const result = await verify(path, '-o', 'json');
    expect(result).toMatchObject({ code: 0, stderr: '' });
    expect(JSON.parse(result.stdout)).toMatchObject({
      verdict: 'linearizable',
      operations: 3,
      keys: 1,
      faults: 1,
      violations: [],
      undecided: [],
    });
    expect((await verify(path, '-o', 'raw')).stdout).toBe('linearizable\n');
    expect((await verify(path, '-o', 'yaml')).stdout).toContain('verdict: linearizable');
    const table = await verify(path, '-o', 'table');
    expect(table.stdout).toMatch(/^linearizable: 3 operations on 1 keys, 1 faults injected, /);
  });

  it('exits 8 on a violation and names the operations that show it', async () => {
    const noise = generateHistory({
      ...{ operations: 500, clients: 4, keys: 3, unknownPerMille: 10, seed: 2 },
    });
    const path = await file('bad.jsonl', [...noise, ...STALE]);
    const result = await verify(path, '-o', 'table');
    expect(result.code).toBe(8);
    expect(result.stdout).toMatch(/^violation: 504 operations on 4 keys/);
    expect(result.stdout).toContain('key "k": these 2 operations are not linearizable (by 7 ');
    expect(result.stdout).toContain('4 to 5  client 1  set "new" -> applied true');
    expect(result.stdout).toContain('6 to 7  client 9  get -> "old"');
    const json = JSON.parse((await verify(path, '--json')).stdout);
    expect(json).toMatchObject({ verdict: 'violation', violations: [{ key: 'k', atUs: 7 }] });
    expect(json.violations[0].part).toEqual(STALE.slice(2));
  });

  it('reports undecided when a key exceeds its time budget', async () => {
    const many = { operations: 3000, clients: 8, keys: 1, unknownPerMille: 40, seed: 4, values: 2 };
    const path = await file('hard.jsonl', generateHistory(many));
    const checked = await checkHistoryFile(path, -1);
    expect(checked.verdict.kind).toBe('undecided');
    expect(verdictText(checked)).toContain('undecided: timed out checking "k0"');
    for (const output of [verdictText(checked), JSON.stringify(verdictObject(checked))]) {
      expect(output).not.toContain('linearizable');
    }
  });

  it('does not report a violation for a truncated recording', async () => {
    const stale = [RECORDING_BEGIN, ...STALE];
    const torn = formatHistoryLine(STALE[0] as HistoryOp).slice(0, 40);
    for (const [name, lines] of Object.entries({ killed: stale, torn: [...stale, torn] })) {
      const result = await verify(await file(`${name}.jsonl`, lines), '-o', 'table');
      expect(result.code).toBe(5);
      expect(result.stdout).toMatch(/^undecided: "k": the recording is truncated/);
    }
    const good = await verify(await file('short.jsonl', stale.slice(0, -1)), '--json');
    expect(good.code).toBe(0);
    expect(JSON.parse(good.stdout)).toMatchObject({ verdict: 'linearizable', cutOff: true });
    const whole = await verify(await file('whole.jsonl', [...stale, RECORDING_END]), '--json');
    expect(whole.code).toBe(8);
    expect(JSON.parse(whole.stdout)).toMatchObject({ verdict: 'violation', cutOff: false });
    const tornInMiddle = await verify(await file('midst.jsonl', [RECORDING_BEGIN, torn, ...STALE]));
    expect(tornInMiddle).toMatchObject({ code: 2, stdout: '' });
  });

  it('reads a recording that is cut at any byte of its last line', async () => {
    const last = Buffer.from(formatHistoryLine(op('set é', 8, 9, { applied: true })));
    const path = await file('cut.jsonl', [RECORDING_BEGIN, ...STALE.slice(0, 3)]);
    const whole = await readFile(path);
    for (let length = 1; length < last.length; length++) {
      await writeFile(path, Buffer.concat([whole, last.subarray(0, length)]));
      expect(await checkHistoryFile(path)).toMatchObject({
        cutOff: true,
        verdict: { operations: 3 },
      });
    }
    await writeFile(path, Buffer.concat([whole, Buffer.of(0xc3), Buffer.from('"}')]));
    await expect(checkHistoryFile(path)).rejects.toThrow('line 5 is not UTF-8 text');
  });

  it('does not take a malformed last line for a cut one', async () => {
    const path = await file('comma.jsonl', [RECORDING_BEGIN, ...STALE, '{"recording":"end",}']);
    await expect(checkHistoryFile(path)).rejects.toThrow('line 6: invalid JSON');
  });

  it('refuses a history with too many lines', async () => {
    const limit = { of: 'a history', maxBytes: 4096, maxLines: 3 };
    await expect(
      checkHistoryFile(await file('long.jsonl', STALE), undefined, limit),
    ).rejects.toThrow('exceeds the limit of 3 lines for a history');
  });

  it.each([
    ['a missing file', null, 'ENOENT'],
    [
      'a file that is not a valid history',
      ['# README', 'hello'],
      'is not a valid history: line 1: invalid JSON',
    ],
    [
      'a malformed line',
      [STALE[0] as HistoryOp, '{"op":"get"}'],
      'line 2: client must be an integer',
    ],
    ['an empty file', [], 'contains no operations'],
    ['nothing but faults', [FAULT], 'contains no operations'],
  ])('exits 2 with a one-line error for %s', async (name, lines, problem) => {
    const path = lines === null ? join(dir, 'nowhere') : await file(`${name}.jsonl`, lines);
    const result = await verify(path);
    expect(result).toMatchObject({ code: 2, stdout: '' });
    expect(result.stderr).toContain(problem);
    expect(result.stderr.trim().split('\n')).toHaveLength(1);
  });

  it('exits 2 for a directory', async () => {
    expect(await verify(dir)).toMatchObject({ code: 2, stdout: '' });
  });

  it('accepts a bench recording and detects one altered reply', async () => {
    const node = await startNode({
      options: {
        dataDir: join(dir, 'data'),
        listenGrpc: '127.0.0.1:0',
        listenPeer: '127.0.0.1:0',
        listenRedis: 'off',
        listenRedisCluster: 'off',
        listenSentinel: 'off',
        listenHttp: 'off',
        diskReserveBytes: 4 * 1024 * 1024,
        allowStockLeveldb: true,
      },
    });
    const path = join(dir, 'bench.jsonl');
    try {
      const args = [
        '--record',
        path,
        '--any',
        '--reads',
        '0.5',
        '--keys',
        '40',
        '--in-flight',
        '4',
      ];
      const short = ['--clients', '8', '--duration', '1s', '--warmup', '0s'];
      const endpoint = ['--endpoints', node.addresses.grpc ?? ''];
      const bench = await runCommand(Bench as unknown as typeof Command, [
        ...[...args, ...short, ...endpoint, '-o', 'json'],
      ]);
      expect(bench).toMatchObject({ code: 0 });
    } finally {
      await node.stop();
    }
    const good = await verify(path, '-o', 'json');
    expect(good.code).toBe(0);
    expect(JSON.parse(good.stdout).operations).toBeGreaterThan(40);
    const lines = (await readFile(path, 'utf8')).trim().split('\n');
    const index = lines.findLastIndex((line) => line.includes('"op":"get"'));
    const read = JSON.parse(lines[index] as string) as HistoryOp;
    lines[index] = formatHistoryLine({ ...read, out: { value: '1' } });
    const changed = await verify(await file('changed.jsonl', lines), '--json');
    expect(changed.code).toBe(8);
    expect(JSON.parse(changed.stdout).violations).toMatchObject([{ key: read.key }]);
  }, 60_000);
});
