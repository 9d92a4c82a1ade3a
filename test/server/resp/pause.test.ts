/** CLIENT PAUSE and who waits for its end. */
import { expect, it } from 'vitest';
import { systemClock } from '../../../src/common/clock.js';
import type { Client } from '../../../src/server/resp/client.js';
import { Pause } from '../../../src/server/resp/pause.js';

it('wakes those that still wait, and keeps nothing of who has gone', () => {
  const pause = new Pause(systemClock);
  const [gone, here] = [{}, {}] as [Client, Client];
  const woken: string[] = [];
  pause.begin(60_000, true);
  pause.whenOver(gone, () => woken.push('gone'));
  pause.whenOver(here, () => woken.push('here'));
  pause.forget(gone);
  pause.end();
  expect(woken).toEqual(['here']);
});
