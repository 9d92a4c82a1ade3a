import { expect, it } from 'vitest';
import { systemClock } from '../../../src/common/clock.js';
import { ClientPause } from '../../../src/redis/admin/pause.js';
import type { Client } from '../../../src/redis/connection/client.js';

it('resumes blocked clients, except those that disconnected', () => {
  const pause = new ClientPause(systemClock);
  const [gone, here] = [{}, {}] as [Client, Client];
  const woken: string[] = [];
  pause.begin(60_000, true);
  pause.onResume(gone, () => woken.push('gone'));
  pause.onResume(here, () => woken.push('here'));
  pause.removeClient(gone);
  pause.end();
  expect(woken).toEqual(['here']);
});
