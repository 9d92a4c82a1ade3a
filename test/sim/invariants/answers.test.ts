import { expect, it } from 'vitest';
import { Answers } from './answers.js';
import { broken, outcome } from './broken.js';

const heard = (code: string | null, healed = false): string => {
  const answers = new Answers();
  answers.healed = healed;
  const result = code === null ? 'ok' : code === 'OUTCOME_UNKNOWN' ? 'unknown' : 'refused';
  return broken(() => answers.onOutcome(outcome({ code, result, operation: { name: 'get' } })));
};

it('allows transient errors under faults, but never internal ones', () => {
  for (const code of [null, 'FULL', 'OUTCOME_UNKNOWN', 'WRONG_TYPE']) expect(heard(code)).toBe('');
  for (const code of ['INTERNAL', 'SYNTAX', 'CORRUPT']) {
    expect(heard(code)).toBe('clients are served');
  }
});

it('allows no transient errors after healing', () => {
  for (const code of [null, 'WRONG_TYPE']) expect(heard(code, true)).toBe('');
  for (const code of ['FULL', 'NO_LEADER', 'OUTCOME_UNKNOWN']) {
    expect(heard(code, true)).toBe('clients are served');
  }
});
