import { describe, expect, it } from 'vitest';
import { OVER_BUDGET, SHORT_BUDGET } from '../../../src/kv/handler/budget.js';
import { arrayText, prettyPrint } from '../../../src/kv/json/format.js';
import type { Meter } from '../../../src/kv/json/node.js';
import { canonical, documentOf, find, nested } from './support.js';

function eventLoopMeter(): Meter {
  let usedSteps = 0;
  return {
    charge(steps) {
      usedSteps += steps;
      if (usedSteps > SHORT_BUDGET.steps) SHORT_BUDGET.extend(usedSteps);
    },
    checkSize(bytes) {
      if (bytes > SHORT_BUDGET.bytes) SHORT_BUDGET.onTooManyBytes();
    },
  };
}

const repeated = (count: number, json: string): string => `[${Array(count).fill(json)}]`;
const matching = (pattern: string): string => `$[?@ =~ ${JSON.stringify(pattern)}]`;

describe('the execution budget', () => {
  it.each([
    ['repeated descent', nested(128), `$${'..*'.repeat(10)}`],
    ['repeated unions', nested(64), `$${'[0,0]'.repeat(60)}`],
    ['nested filters', nested(128), `$${'..[?@'.repeat(10)}${']'.repeat(10)}`],
    ['a comparison of all pairs', repeated(2000, '0'), '$[?$.* < $.*]'],
    ['many missing names', repeated(2000, '{}'), `$.*${repeated(2000, '"a"')}`],
    ['a large regular expression', '["a"]', matching(`(${'a?'.repeat(200)}){1000}`)],
    ['a long anchored pattern', '["a"]', matching(`^${'a?'.repeat(450)}$`)],
    ['a slow match', `["${'a'.repeat(100_000)}"]`, matching('[ab]*a.{100}[cd]')],
    ['case folding of wide ranges', '["a"]', matching('(?i)[b-\\x{1e900}]')],
    ['Unicode classes', '["a"]', matching('^\\pL{200}$')],
  ])('moves %s off the event loop', (_name, json, path) => {
    expect(() => find(documentOf(json, eventLoopMeter()), path)).toThrow(OVER_BUDGET);
  });

  it('needs little for a pattern that is exponential with backtracking', () => {
    const root = documentOf(`["${'a'.repeat(1000)}!"]`, eventLoopMeter());
    expect(find(root, matching('^(a+)+$'))).toEqual([]);
  });

  it('suffices to reach the end of 1 MiB', () => {
    const root = documentOf(
      repeated(10_000, `{"text":"${'x'.repeat(90)}","n":1}`),
      eventLoopMeter(),
    );
    expect(find(root, '$[-1].n')).toHaveLength(1);
  });

  it('covers parsing', () => {
    expect(() => canonical(repeated(100_000, '1e9'), eventLoopMeter())).toThrow(OVER_BUDGET);
  });

  it('refuses huge output before allocating it', () => {
    const large = Buffer.alloc(1_000_000, '1');
    const layout = { indent: large, newline: large, space: large };
    expect(() => prettyPrint(canonical(nested(128)), layout, eventLoopMeter())).toThrow(
      OVER_BUDGET,
    );
    expect(() => arrayText(Array(10_000).fill(large), eventLoopMeter())).toThrow(OVER_BUDGET);
  });
});
