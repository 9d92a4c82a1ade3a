/** Tests the parsing and validation of history lines. */
import { describe, expect, it } from 'vitest';
import {
  formatHistoryLine,
  HistoryError,
  parseHistoryLine,
  RECORDING_BEGIN,
  RECORDING_END,
} from '../../../src/test-tools/verify/history.js';
import { generateHistory } from './generate.js';

const LINE = {
  client: 3,
  op: 'cas',
  key: 'k',
  args: ['1', '2'],
  call: 1200,
  return: 1950,
  result: 'ok',
  out: { applied: true },
};

const SET = (...args: string[]) => JSON.stringify({ ...LINE, op: 'set', args });

const SET_WITH_REPLY = (out: object, ...args: string[]) =>
  JSON.stringify({ ...LINE, op: 'set', args, out });

const parse = (fields: object, number = 1) => parseHistoryLine(JSON.stringify(fields), number);

describe('a history line', () => {
  it('round-trips', () => {
    expect(parse(LINE)).toEqual(LINE);
    const options = { operations: 200, clients: 4, keys: 3, unknownPerMille: 50, seed: 9 };
    for (const op of generateHistory(options)) {
      expect(parseHistoryLine(formatHistoryLine(op), 1)).toEqual(op);
    }
  });

  it('has a stable field order', () => {
    const [op] = generateHistory({
      operations: 1,
      clients: 1,
      keys: 1,
      unknownPerMille: 0,
      seed: 1,
    });
    const names = Object.keys(JSON.parse(formatHistoryLine(op as NonNullable<typeof op>)));
    expect(names).toEqual(['client', 'op', 'key', 'args', 'call', 'return', 'result', 'out']);
  });

  it('may omit return and out for an unknown outcome', () => {
    const { return: _, out: __, ...rest } = LINE;
    expect(parse({ ...rest, result: 'unknown' })).toMatchObject({ return: 1200, out: {} });
  });

  it('accepts set options in any order and case', () => {
    for (const args of [['v', 'NX', 'GET'], ['v', 'get', 'xx'], ['NX'], ['v', 'IFREV', '7', 'GET']])
      expect(parse({ ...LINE, op: 'set', args })).toMatchObject({ args });
  });

  it('may describe a fault', () => {
    const fault = { fault: 'kill', what: 'node 2', call: 1, return: 2 };
    expect(parse(fault)).toEqual({ fault: 'kill' });
  });

  it('may mark where a recording begins and ends', () => {
    expect(parseHistoryLine(RECORDING_BEGIN, 1)).toEqual({ recording: 'begin' });
    expect(parseHistoryLine(RECORDING_END, 9)).toEqual({ recording: 'end' });
    expect(() => parse({ recording: 'pause' })).toThrow(HistoryError);
  });

  it.each([
    ['no JSON', 'hello', 'invalid JSON'],
    ['no object', '[1]', 'not a JSON object'],
    ['another document', '{"key":"k","value":"v"}', 'client'],
    ['an unknown operation', JSON.stringify({ ...LINE, op: 'zadd' }), 'op must be one of get'],
    ['no operation', JSON.stringify({ ...LINE, op: 5 }), 'op must be one of get'],
    ['too few arguments', JSON.stringify({ ...LINE, args: ['1'] }), 'cas does not take 1 args'],
    ['non-string arguments', JSON.stringify({ ...LINE, args: [1, 2] }), 'args'],
    ['an unsupported condition', SET('v', 'IFEQ', 'w'), 'unsupported set option "IFEQ"'],
    ['an expiry option', SET('v', 'nx', 'PX', '100'), 'unsupported set option "PX"'],
    ['an invalid revision', SET('v', 'IFREV', 'GET'), 'IFREV'],
    [
      'a non-integer increment',
      JSON.stringify({ ...LINE, op: 'incr', args: ['1.5'] }),
      'invalid incr amount "1.5"',
    ],
    ['a non-latin1 key', JSON.stringify({ ...LINE, key: 'ключ' }), 'key must be a byte string'],
    [
      'a non-latin1 value',
      JSON.stringify({ ...LINE, op: 'get', args: [], out: { value: '€' } }),
      'value',
    ],
    ['a non-numeric time', JSON.stringify({ ...LINE, call: '5' }), 'microseconds'],
    ['no return', JSON.stringify({ ...LINE, return: null }), 'microseconds'],
    ['time backwards', JSON.stringify({ ...LINE, return: 5 }), 'earlier than call'],
    ['an invalid result', JSON.stringify({ ...LINE, result: 'maybe' }), 'result'],
    ['a non-object reply', JSON.stringify({ ...LINE, out: 5 }), 'out'],
    ['a mistyped reply field', JSON.stringify({ ...LINE, out: { applied: 1 } }), 'boolean'],
    [
      'a misspelled reply field',
      JSON.stringify({ ...LINE, out: { Value: null } }),
      'unknown field "Value" in out',
    ],
    [
      'a reply field of another operation',
      JSON.stringify({ ...LINE, op: 'append', args: ['ab'], out: { value: '999' } }),
      'append returns "length", not "value"',
    ],
    ['a previous value without GET', SET_WITH_REPLY({ previous: 'old' }, 'v'), 'without GET'],
    ['a value of set with GET', SET_WITH_REPLY({ value: 'old' }, 'v', 'GET'), 'not "value"'],
    [
      'a success with an error',
      SET_WITH_REPLY({ code: 'NO_LEADER' }, 'v'),
      'result ok must not have a code',
    ],
    [
      'an unknown top-level field',
      JSON.stringify({ ...LINE, output: { applied: false } }),
      'unknown field "output"',
    ],
    ['two conditions', SET('v', 'NX', 'GET', 'xx'), 'more than one condition'],
    ['a condition and a revision', SET('v', 'IFREV', '7', 'NX'), 'more than one condition'],
    [
      'a non-numeric length',
      JSON.stringify({ ...LINE, op: 'append', args: ['ab'], out: { length: '3' } }),
      'length',
    ],
    ['a non-string code', JSON.stringify({ ...LINE, out: { code: 3 } }), 'code'],
  ])('is rejected: %s', (_, line, problem) => {
    expect(() => parseHistoryLine(line, 17)).toThrow(HistoryError);
    expect(() => parseHistoryLine(line, 17)).toThrow(/^line 17: /);
    expect(() => parseHistoryLine(line, 17)).toThrow(problem);
  });
});
