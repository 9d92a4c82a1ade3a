import { expect, it } from 'vitest';
import { getLatin1 } from '../../src/common/bytes.js';

it('reads every byte value, in short and long ranges of a view', () => {
  const view = Uint8Array.from({ length: 400 }, (_, i) => i).subarray(3);
  for (let length = 0; length <= 70; length++) {
    for (let start = 0; start < 256; start += 17) {
      const expected = Buffer.from(view).toString('latin1', start, start + length);
      expect(getLatin1(view, start, start + length)).toBe(expected);
    }
  }
});
