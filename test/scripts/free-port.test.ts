import { expect, it } from 'vitest';
import { freePort } from '../../scripts/lib/free-port.js';

it('never returns a port twice, even if no server has taken it yet', async () => {
  const ports: number[] = [];
  // Among this many random ports, a repetition is almost certain.
  while (ports.length < 600) ports.push(await freePort());
  expect(new Set(ports).size).toBe(ports.length);
});
