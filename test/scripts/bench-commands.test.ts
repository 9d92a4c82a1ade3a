import { describe, expect, test } from 'vitest';
import { CASES, specOf } from '../../scripts/bench/commands/catalog.js';
import { Dataset } from '../../scripts/bench/commands/dataset.js';
import { reportCommands } from '../../scripts/bench/commands/report.js';
import { ReplyCounter } from '../../scripts/bench/commands/timing.js';
import { Results } from '../../scripts/bench/compare.js';
import { COMMAND_TABLE } from '../../src/kv/commands/table.js';

/** The commands that need no case, by reason. */
const EXEMPT = {
  'the search scenario times them': /^ft\./,
  'they manage scripts, and touch no key': /^(script|function)\|/,
  'it always fails, since rkv has no LFU policy': /^object\|freq$/,
  'the interfaces scenario times them through the client and the CLI':
    /^rkv\.(atomic|once|usage|walk|import|checkpoint)$/,
  'only rkv itself sends them':
    /^rkv\.(ready|keyset|purge|xlastid|xset\w+|indexes|\w+index|finishalter|scripts|functions)$/,
};

describe('the commands scenario', () => {
  test('has a case for every command that touches data', () => {
    const timed = new Set(Object.keys(CASES).map(specOf));
    const missing = COMMAND_TABLE.filter(
      (spec) => !timed.has(spec) && !Object.values(EXEMPT).some((names) => names.test(spec.name)),
    );
    expect(missing.map(({ name }) => name)).toEqual([]);
  });

  test('times the command after which a case is named', () => {
    const data = new Dataset(1, 200);
    for (const [name, make] of Object.entries(CASES)) {
      const [first] = make(data).commands;
      expect(`${[first].flat().join(' ')} `.startsWith(`${name.split(',')[0]} `), name).toBe(true);
    }
  });

  test('draws its data from the seed', () => {
    const request = (seed: number) => CASES.HDEL!(new Dataset(seed, 200)).commands;
    expect(request(1)).toEqual(request(1));
    expect(request(1)).not.toEqual(request(2));
  });

  test('finds the end of the replies wherever the chunks end', () => {
    const replies = Buffer.from(
      '*3\r\n$4\r\n-\r\n*\r\n*0\r\n*2\r\n$-1\r\n:-12\r\n*-1\r\n$0\r\n\r\n',
    );
    for (let cut = 1; cut < replies.length; cut++) {
      const counter = new ReplyCounter(3);
      expect(counter.push(replies.subarray(0, cut))).toBe(false);
      expect(counter.push(replies.subarray(cut))).toBe(true);
      expect(counter.hasError).toBe(false);
    }
    const failed = new ReplyCounter(1);
    expect([failed.push(Buffer.from('*1\r\n-ERR no\r\n')), failed.hasError]).toEqual([true, true]);
  });

  test('shows a command that a peer lacks, and leaves it out of the mean', () => {
    const results = new Results(['rkv', 'Kvrocks']);
    for (const [name, own, other] of [
      ['HKEYS', 2, 1],
      ['HVALS', 8, 1],
      ['HTTL', 100, undefined],
    ] as const) {
      const workload = `${name} (large)`;
      results.add('rkv', { workload, metrics: { ms: own }, replyDigest: 'same' });
      results.add('Kvrocks', { workload, metrics: other === undefined ? {} : { ms: other } });
    }
    const report = reportCommands(results, 1);
    expect(report).toContain('| Kvrocks | **Reads** | 2 | 4.0 |');
    expect(report.match(/^\| `.*/gm)).toEqual([
      '| `HVALS` | large | 8.0 | 1.0 | 8.0 |',
      '| `HKEYS` | large | 2.0 | 1.0 | 2.0 |',
      '| `HTTL` | large | 100 | lacks it | - |',
    ]);
    expect(results.disagreements.size).toBe(0);
  });
});
