/** A line is an operation, or it is refused with what is wrong with it. */
import { describe, expect, it } from 'vitest';
import {
  formatHistoryLine,
  HistoryError,
  parseHistoryLine,
  RECORDING_BEGIN,
  RECORDING_END,
} from '../../../src/tools/verify/history.js';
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

const ANSWERED = (out: object, ...args: string[]) =>
  JSON.stringify({ ...LINE, op: 'set', args, out });

const parse = (fields: object, number = 1) => parseHistoryLine(JSON.stringify(fields), number);

describe('a history line', () => {
  it('comes back as it was written', () => {
    expect(parse(LINE)).toEqual(LINE);
    const options = { operations: 200, clients: 4, keys: 3, unknownPerMille: 50, seed: 9 };
    for (const op of generateHistory(options)) {
      expect(parseHistoryLine(formatHistoryLine(op), 1)).toEqual(op);
    }
  });

  it('has its fields in the order of the contract', () => {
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

  it('may leave out what an unknown outcome does not have', () => {
    const { return: _, out: __, ...rest } = LINE;
    expect(parse({ ...rest, result: 'unknown' })).toMatchObject({ return: 1200, out: {} });
  });

  it('may have the conditions of set, in any order and case', () => {
    for (const args of [['v', 'NX', 'GET'], ['v', 'get', 'xx'], ['NX'], ['v', 'IFREV', '7', 'GET']])
      expect(parse({ ...LINE, op: 'set', args })).toMatchObject({ args });
  });

  it('may tell of a fault instead', () => {
    const fault = { fault: 'kill', what: 'node 2', call: 1, return: 2 };
    expect(parse(fault)).toEqual({ fault: 'kill' });
  });

  it('may mark where a recording begins and ends', () => {
    expect(parseHistoryLine(RECORDING_BEGIN, 1)).toEqual({ recording: 'begin' });
    expect(parseHistoryLine(RECORDING_END, 9)).toEqual({ recording: 'end' });
    expect(() => parse({ recording: 'pause' })).toThrow(HistoryError);
  });

  it.each([
    ['no JSON', 'hello', 'not JSON'],
    ['no object', '[1]', 'no JSON object'],
    ['another document', '{"key":"k","value":"v"}', 'client'],
    ['an unknown operation', JSON.stringify({ ...LINE, op: 'zadd' }), 'op "zadd"'],
    ['no operation', JSON.stringify({ ...LINE, op: 5 }), 'op 5'],
    ['too few arguments', JSON.stringify({ ...LINE, args: ['1'] }), 'cas with 1 args'],
    ['arguments that are none', JSON.stringify({ ...LINE, args: [1, 2] }), 'args'],
    ['a condition unknown here', SET('v', 'IFEQ', 'w'), 'set with "IFEQ"'],
    ['a deadline', SET('v', 'nx', 'PX', '100'), 'set with "PX"'],
    ['a revision that is none', SET('v', 'IFREV', 'GET'), 'IFREV'],
    [
      'a step that is none',
      JSON.stringify({ ...LINE, op: 'incr', args: ['1.5'] }),
      'incr by "1.5"',
    ],
    ['a key beyond bytes', JSON.stringify({ ...LINE, key: 'ключ' }), 'key is no byte string'],
    [
      'a value beyond bytes',
      JSON.stringify({ ...LINE, op: 'get', args: [], out: { value: '€' } }),
      'value',
    ],
    ['a time that is none', JSON.stringify({ ...LINE, call: '5' }), 'microseconds'],
    ['no return', JSON.stringify({ ...LINE, return: null }), 'microseconds'],
    ['time backwards', JSON.stringify({ ...LINE, return: 5 }), 'before it was called'],
    ['another result', JSON.stringify({ ...LINE, result: 'maybe' }), 'result'],
    ['an answer that is none', JSON.stringify({ ...LINE, out: 5 }), 'out'],
    ['an answer of other types', JSON.stringify({ ...LINE, out: { applied: 1 } }), 'boolean'],
    [
      'an answer by another name',
      JSON.stringify({ ...LINE, out: { Value: null } }),
      'out has "Value"',
    ],
    [
      "another operation's answer",
      JSON.stringify({ ...LINE, op: 'append', args: ['ab'], out: { value: '999' } }),
      'append answers "length", not "value"',
    ],
    ['a value before that nobody asked for', ANSWERED({ previous: 'old' }, 'v'), 'without GET'],
    ['a value of set with GET', ANSWERED({ value: 'old' }, 'v', 'GET'), 'not "value"'],
    ['a success with an error', ANSWERED({ code: 'NO_LEADER' }, 'v'), 'result ok with a code'],
    [
      'an answer beside out',
      JSON.stringify({ ...LINE, output: { applied: false } }),
      'it has "output"',
    ],
    ['two conditions', SET('v', 'NX', 'GET', 'xx'), 'more than one condition'],
    ['a condition and a revision', SET('v', 'IFREV', '7', 'NX'), 'more than one condition'],
    [
      'a length that is none',
      JSON.stringify({ ...LINE, op: 'append', args: ['ab'], out: { length: '3' } }),
      'length',
    ],
    ['a code that is none', JSON.stringify({ ...LINE, out: { code: 3 } }), 'code'],
  ])('is refused: %s', (_, line, problem) => {
    expect(() => parseHistoryLine(line, 17)).toThrow(HistoryError);
    expect(() => parseHistoryLine(line, 17)).toThrow(/^line 17: /);
    expect(() => parseHistoryLine(line, 17)).toThrow(problem);
  });
});
