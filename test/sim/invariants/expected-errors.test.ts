import { expect, it } from 'vitest';
import { ExpectedErrors } from './expected-errors.js';
import { outcome, violatedBy } from './test-helpers.js';

const check = (code: string | null, healed = false): string => {
  const invariant = new ExpectedErrors();
  invariant.healed = healed;
  const result = code === null ? 'ok' : code === 'OUTCOME_UNKNOWN' ? 'unknown' : 'refused';
  return violatedBy(() =>
    invariant.onOutcome(outcome({ code, result, operation: { name: 'get' } })),
  );
};

it('allows transient errors under faults, but never internal ones', () => {
  for (const code of [null, 'FULL', 'OUTCOME_UNKNOWN', 'WRONG_TYPE']) expect(check(code)).toBe('');
  for (const code of ['INTERNAL', 'SYNTAX', 'CORRUPT']) {
    expect(check(code)).toBe('clients are served');
  }
});

it('allows no transient errors after healing', () => {
  for (const code of [null, 'WRONG_TYPE']) expect(check(code, true)).toBe('');
  for (const code of ['FULL', 'NO_LEADER', 'OUTCOME_UNKNOWN']) {
    expect(check(code, true)).toBe('clients are served');
  }
});
