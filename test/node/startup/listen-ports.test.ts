/** A restarting node whose port is in use. */
import { createServer, type Server } from 'node:net';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { RkvError } from '../../../src/common/errors.js';
import { silentLogger } from '../../../src/common/logging/logger.js';
import { defaultOptions } from '../../../src/config/options.js';
import { startWhenPortsFree, waitForListenHosts } from '../../../src/node/startup/listen-ports.js';

let other: Server;
let port: number;
beforeEach(async () => {
  other = createServer();
  await new Promise<void>((resolve) => other.listen(0, '127.0.0.1', resolve));
  port = (other.address() as { port: number }).port;
});
afterEach(() => void other.close());

const listeners = [
  'listenPeer',
  'listenGrpc',
  'listenRedis',
  'listenRedisCluster',
  'listenSentinel',
  'listenHttp',
] as const;

function restart(listener: (typeof listeners)[number], waitMs: number, failures: unknown[] = []) {
  const free = Object.fromEntries(listeners.map((name) => [name, '127.0.0.1:0']));
  const options = defaultOptions({ ...free, [listener]: `127.0.0.1:${port}` });
  const seen = { starts: 0, warnings: [] as string[] };
  const warn = (fields: object) => void seen.warnings.push(JSON.stringify(fields));
  const start = async () => {
    seen.starts++;
    if (failures.length > 0) throw failures.shift();
    return 'up';
  };
  const outcome = startWhenPortsFree(start, options, waitMs, { ...silentLogger, warn });
  return { seen, outcome };
}

it('gives up on a listen host that never resolves', async () => {
  const options = defaultOptions({ listenHttp: 'no.such.host.invalid:7412' });
  await expect(waitForListenHosts(options, 1, silentLogger)).rejects.toThrow(
    'Cannot listen on no.such.host.invalid:7412 (HTTP)',
  );
});

it.each(listeners)('starts once the port is free (%s) and warns once', async (listener) => {
  const { seen, outcome } = restart(listener, 20_000);
  await new Promise((resolve) => setTimeout(resolve, 300));
  expect(seen.starts).toBe(0);
  other.close();
  expect(await outcome).toBe('up');
  expect(seen.starts).toBe(1);
  expect(seen.warnings).toEqual([expect.stringContaining(`127.0.0.1:${port} (`)]);
});

it('names the port on timeout', async () => {
  const { seen, outcome } = restart('listenRedis', 150);
  await expect(outcome).rejects.toMatchObject({
    code: 'PORT_TAKEN',
    message: `Cannot listen on 127.0.0.1:${port} (Redis): the port is in use by another process. Stop that process or choose another port.`,
  });
  expect(seen.starts).toBe(0);
});

it('retries if a port is taken between the check and the start', async () => {
  other.close();
  const { seen, outcome } = restart('listenGrpc', 20_000, [new RkvError('PORT_TAKEN', 'lost')]);
  expect(await outcome).toBe('up');
  expect(seen.starts).toBe(2);
});

it('does not retry other errors, or when waiting is disabled', async () => {
  const broken = new RkvError('CORRUPT', 'rotten');
  other.close();
  const corrupt = restart('listenPeer', 20_000, [broken]);
  await expect(corrupt.outcome).rejects.toBe(broken);
  const lost = new RkvError('PORT_TAKEN', 'lost');
  const first = restart('listenPeer', 0, [lost]);
  await expect(first.outcome).rejects.toBe(lost);
  expect([corrupt.seen.starts, first.seen.starts]).toEqual([1, 1]);
});
