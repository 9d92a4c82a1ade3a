import { PassThrough } from 'node:stream';
import { expect, test, vi } from 'vitest';
import { DEFAULT_TRANSPORT_LIMITS as LIMITS } from '../../../src/rpc/transport/options.js';
import { destroyOnStall } from '../../../src/rpc/transport/stall-detector.js';
import { manualClock } from '../../support/manual-clock.js';

function watch() {
  const clock = manualClock();
  const socket = Object.assign(new PassThrough(), { bytesRead: 0 });
  const onStall = vi.fn();
  destroyOnStall(socket as never, LIMITS, clock, onStall);
  return { clock, socket, onStall };
}

test('any progress keeps a connection, and silence ends it within the keepalive time', () => {
  const { clock, socket, onStall } = watch();
  for (let i = 0; i < 100; i++) {
    clock.advance(LIMITS.keepaliveTimeoutMs);
    socket.bytesRead++;
  }
  expect(socket.destroyed).toBe(false);
  clock.advance(LIMITS.keepaliveMs + LIMITS.keepaliveTimeoutMs);
  expect(socket.destroyed).toBe(true);
  expect(onStall).toHaveBeenCalledOnce();
});

test('a closed connection has not stalled', () => {
  const { clock, socket, onStall } = watch();
  socket.destroy();
  clock.advance(60_000);
  expect(onStall).not.toHaveBeenCalled();
});
