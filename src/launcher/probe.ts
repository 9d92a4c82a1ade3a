/**
 * The readiness probe: a linearizable write and read on every shard. It is sent through each node,
 * because a client may connect to any of them.
 */
import { RkvError, toRkvError } from '../common/errors.js';
import { type ClientFiles, type ClientSecurity, readClientFiles } from './security.js';

/** Probes all shards through one node and resolves with the IDs of those that responded. */
export type Probe = (endpoint: string, timeoutMs: number) => Promise<readonly number[]>;

/** Short, because a probe fails immediately until the first elections finish. */
const RETRY_MS = 25;

/**
 * Falls back to the health check if the login fails: a cluster must still start after its admin
 * password was changed, or its first user was added.
 */
export const clientProbe =
  (files: ClientFiles): Probe =>
  async (endpoint, timeoutMs) => {
    const { connect } = await import('../client/connect.js');
    const security = await readClientFiles(files);
    try {
      const client = await connect({ endpoints: [endpoint], timeoutMs, ...security });
      return await client.admin.probe({ timeoutMs }).finally(() => client.close());
    } catch (error) {
      if (toRkvError(error).code !== 'UNAUTHENTICATED') throw error;
      const { waitUntilHealthy } = await import('../client/health.js');
      await waitUntilHealthy(endpoint, security.tls, timeoutMs);
      return [];
    }
  };

/** Returns the ID that the cluster will assign to its next node. */
export async function fetchNextNodeId(
  endpoints: readonly string[],
  timeoutMs: number,
  security: ClientSecurity,
): Promise<number> {
  const { connect } = await import('../client/connect.js');
  const client = await connect({ endpoints, timeoutMs, ...security });
  try {
    return (await client.admin.status({ timeoutMs })).cluster.nextNode;
  } finally {
    await client.close();
  }
}

/** Imports the client while the nodes start, because loading gRPC takes longer than the probe. */
export async function preloadClient(): Promise<void> {
  await import('../client/connect.js').catch(() => undefined);
}

/**
 * Probes each endpoint until it succeeds. Rejects with `NOT_READY` after `timeoutMs`, or
 * immediately on a non-retryable error.
 */
export async function probeAll(
  endpoints: readonly string[],
  timeoutMs: number,
  probe: Probe,
): Promise<void> {
  const deadline = performance.now() + timeoutMs;
  await Promise.all(endpoints.map((endpoint) => probeUntil(endpoint, deadline, probe)));
}

async function probeUntil(endpoint: string, deadline: number, probe: Probe): Promise<void> {
  let reason = 'the timeout expired before the first probe';
  for (;;) {
    const remainingMs = deadline - performance.now();
    if (remainingMs <= 0)
      throw new RkvError('NOT_READY', `not ready in time: ${endpoint}: ${reason}`);
    try {
      await probe(endpoint, remainingMs);
      return;
    } catch (thrown) {
      const error = toRkvError(thrown);
      if (!shouldRetry(error)) throw error;
      reason = error.message;
    }
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
  }
}

/**
 * The probe's write is idempotent, so an unknown outcome is safe to retry. `EXPIRED` affects only
 * one request and occurs while a new cluster's log time catches up with the wall clock.
 */
function shouldRetry(error: RkvError): boolean {
  return error.retryable || error.kind === 'unknown' || error.code === 'EXPIRED';
}
