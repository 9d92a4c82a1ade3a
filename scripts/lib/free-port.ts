/** Ports for servers that cannot listen on port 0. */
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:net';

/** Below the ephemeral range, from which the kernel could assign a port before its server starts. */
const MIN_PORT = 20_000;
const MAX_PORT = 29_999;
const MAX_ATTEMPTS = 100;

/** A port is still unused between being returned and the start of its server. */
const returned = new Set<number>();

async function isUnused(port: number): Promise<boolean> {
  const server = createServer().listen(port, '127.0.0.1');
  try {
    await once(server, 'listening');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EADDRINUSE') return false;
    throw error;
  }
  await once(server.close(), 'close');
  return true;
}

/**
 * Finds an unused loopback port that this process has not been given before.
 *
 * @throws {Error} If `MAX_ATTEMPTS` random ports are all taken.
 */
export async function freePort(): Promise<number> {
  for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
    const port = randomInt(MIN_PORT, MAX_PORT + 1);
    if (returned.has(port)) continue;
    returned.add(port);
    if (await isUnused(port)) return port;
  }
  throw new Error(`Found no unused port from ${MIN_PORT} to ${MAX_PORT}.`);
}
