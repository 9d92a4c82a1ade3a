import { describe, expect, it } from 'vitest';
import { DIFFERENCES } from '../../scripts/redis/differences.js';
import { UNSUPPORTED_COMMANDS } from '../../src/kv/spec/unsupported.js';
import { TESTED_ELSEWHERE, untested } from '../redis/differential/coverage.js';
import { ALL_SPECS } from '../redis/differential/scenarios.js';
import { read } from './pages.js';

describe('Redis command reference', () => {
  it('lists only commands that have a test', () => {
    expect(untested()).toEqual([]);
    for (const [file, title] of Object.values(TESTED_ELSEWHERE))
      expect(read(file)).toContain(title);
  });

  it('lists differences only for known commands', () => {
    const named = DIFFERENCES.flatMap(({ commands }) => commands);
    const known = [
      ...ALL_SPECS.keys(),
      ...UNSUPPORTED_COMMANDS.flatMap(({ commands }) => commands),
    ];
    expect(named.filter((name) => !known.includes(name))).toEqual([]);
  });
});
