/**
 * A local cluster is ready when every shard can be reached through every node that is up. A failed
 * node does not block readiness unless it is required: shards can have a quorum without it, and
 * `rkv node replace` needs a running cluster.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import type { ConnectOptions } from '../client/types.js';
import { raceTimeout } from '../common/abort.js';
import { RkvError, toRkvError } from '../common/errors.js';
import { fetchStatus } from './endpoints.js';
import { type ClientFiles, readClientFiles } from './security.js';
import type { SupervisedNode } from './supervised-node.js';

/** Probes all shards through one node and resolves with the IDs of those that responded. */
export type Probe = (endpoint: string, timeoutMs: number) => Promise<readonly number[]>;

/** Short, because a probe fails immediately until the first elections finish. */
const RETRY_MS = 25;

/**
 * The readiness probe: a linearizable write and read on every shard. It is sent through each node,
 * because a client may connect to any of them.
 *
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
export const fetchNextNodeId = async (options: ConnectOptions): Promise<number> =>
  (await fetchStatus(options)).cluster.nextNode;

/** Imports the client while the nodes start, because loading gRPC takes longer than the probe. */
export async function preloadClient(): Promise<void> {
  await import('../client/connect.js').catch(() => undefined);
}

/** Rejects with `NOT_READY` at the deadline, or immediately on a non-retryable error. */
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
    await sleep(RETRY_MS);
  }
}

/**
 * The probe's write is idempotent, so an unknown outcome is safe to retry. `EXPIRED` affects only
 * one request and occurs while a new cluster's log time catches up with the wall clock.
 */
function shouldRetry(error: RkvError): boolean {
  return error.retryable || error.kind === 'unknown' || error.code === 'EXPIRED';
}

/** Returns the gRPC addresses of the nodes that are up. */
export const liveEndpoints = (nodes: readonly SupervisedNode[]): string[] =>
  nodes.flatMap(({ state }) =>
    state.kind === 'up' && state.addresses.grpc !== null ? [state.addresses.grpc] : [],
  );

const nodeFailures = (nodes: readonly SupervisedNode[]): RkvError[] =>
  nodes.flatMap(({ state }) => (state.kind === 'failed' ? [state.error] : []));

/**
 * Waits until each node is up or has failed with an error that `mayFail` accepts. Rejects with any
 * other failure, or with `NOT_READY` at `deadline` (a `performance.now()` time).
 */
export async function waitForNodes(
  nodes: readonly SupervisedNode[],
  deadline: number,
  mayFail: (error: RkvError) => boolean,
): Promise<void> {
  const startups = nodes.map(async (node) => {
    try {
      await node.whenUp();
    } catch (thrown) {
      if (node.state.kind !== 'failed' || !mayFail(node.state.error)) throw thrown;
    }
  });
  await withDeadline(Promise.all(startups), deadline, () => {
    const pending = nodes.filter(({ state }) => state.kind !== 'up' && state.kind !== 'failed');
    const summary = `not ready in time: node ${pending.map(({ id }) => id).join(', ')}`;
    return [summary, ...nodeFailures(nodes).map(({ message }) => message)].join('; ');
  });
}

/**
 * Waits until the probe succeeds through every node that is up. Rejects if a required node fails,
 * or at the deadline with the most specific cause available.
 *
 * @param name - The cluster's name, for error messages.
 * @param required - Nodes whose failure fails the check. Other nodes are skipped once they fail.
 * @param deadline - A `performance.now()` time.
 */
export async function waitUntilServing(
  name: string,
  nodes: readonly SupervisedNode[],
  required: readonly SupervisedNode[],
  deadline: number,
  probe: Probe,
): Promise<void> {
  for (;;) {
    const endpoints = liveEndpoints(nodes);
    if (endpoints.length === 0) {
      throw explainNotReady(name, nodes, new RkvError('NOT_READY', 'no node is up'));
    }
    const served = Promise.all(endpoints.map((endpoint) => probeUntil(endpoint, deadline, probe)));
    const failed = await firstFailureDuring(served, nodes).catch((thrown) => {
      const error = toRkvError(thrown);
      throw error.code === 'NOT_READY' ? explainNotReady(name, nodes, error) : error;
    });
    if (failed === null) return;
    if (required.includes(failed.node)) throw failed.error;
  }
}

/** Resolves with the first node that fails, or with null once `work` succeeds. Rejects with `work`. */
function firstFailureDuring(work: Promise<unknown>, nodes: readonly SupervisedNode[]) {
  const removers: (() => void)[] = [];
  return new Promise<{ node: SupervisedNode; error: RkvError } | null>((resolve, reject) => {
    for (const node of nodes) removers.push(node.onFailure((error) => resolve({ node, error })));
    work.then(() => resolve(null), reject);
  }).finally(() => {
    for (const remove of removers) remove();
  });
}

/**
 * Prefers a node's own failure. Otherwise lists the killed nodes, which stay down until restarted.
 */
function explainNotReady(
  name: string,
  nodes: readonly SupervisedNode[],
  error: RkvError,
): RkvError {
  const [failure] = nodeFailures(nodes);
  if (failure !== undefined) return failure;
  const down = nodes.flatMap(({ id, state }) => (state.kind === 'down' ? [id] : []));
  if (down.length === 0) return error;
  const hint = `rkv cluster restart --name ${name}`;
  return new RkvError(error.code, `${error.message}; down: node ${down.join(', ')}`, { hint });
}

/** Awaits `work`, rejecting with `NOT_READY` at `deadline` (a `performance.now()` time). */
export function withDeadline<T>(
  work: Promise<T>,
  deadline: number,
  describeTimeout: () => string,
): Promise<T> {
  return raceTimeout(work, deadline - performance.now(), () => {
    throw new RkvError('NOT_READY', describeTimeout());
  });
}
