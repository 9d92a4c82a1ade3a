/** Control over the timeouts of the clients that commands open. */
import { type CallOptions, Client } from '@grpc/grpc-js';
import { onTestFinished, vi } from 'vitest';
import * as connectModule from '../../../src/client/connect.js';
import { type ManualClock, manualClock } from '../../support/manual-clock.js';

/**
 * Until the end of the test, clients run on the returned clock, and admin calls have no deadline.
 * A short `--timeout` then cannot expire while a slow machine connects or responds.
 */
export function useClientClock(): ManualClock {
  const clock = manualClock(undefined, setImmediate);
  const { connect } = connectModule;
  const { makeUnaryRequest } = Client.prototype;
  const spies = [
    vi
      .spyOn(connectModule, 'connect')
      .mockImplementation((options) => connect({ ...options, clock })),
    vi.spyOn(Client.prototype, 'makeUnaryRequest').mockImplementation(function (
      this: Client,
      ...args: unknown[]
    ) {
      // The options precede the callback.
      (args.at(-2) as CallOptions).deadline = Infinity;
      return Reflect.apply(makeUnaryRequest, this, args);
    }),
  ];
  onTestFinished(() => {
    for (const spy of spies) spy.mockRestore();
  });
  return clock;
}
