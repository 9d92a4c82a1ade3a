/** An application that embeds rkv has libraries of its own, and some are the same. */
import { createRequire } from 'node:module';
import { logVerbosity, setLogger, setLogVerbosity } from '@grpc/grpc-js';
import { expect, it } from 'vitest';
import { createPeerServer } from '../../src/rpc/transport/channel.js';
import { DEFAULT_TRANSPORT_LIMITS } from '../../src/rpc/transport/limits.js';
import { client, endAfterEach, fakeNode } from './support/harness.js';

endAfterEach();

/** How grpc-js writes its own lines; it has no other door. */
const { log } = createRequire(import.meta.url)('@grpc/grpc-js/build/src/logging.js') as {
  log(severity: logVerbosity, text: string): void;
};

it('the log of gRPC stays as the application has set it', async () => {
  const said: string[] = [];
  setLogger({ ...console, error: (text: string) => void said.push(text) });
  setLogVerbosity(logVerbosity.ERROR);
  try {
    await client([await fakeNode()]);
    createPeerServer(DEFAULT_TRANSPORT_LIMITS).forceShutdown();
    log(logVerbosity.ERROR, 'something of the application');
    expect(said).toContain('something of the application');
  } finally {
    setLogVerbosity(logVerbosity.NONE);
    setLogger(console);
  }
});
