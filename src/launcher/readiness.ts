/**
 * A local cluster is ready when every shard can be reached through every node that is up. A failed
 * node does not block readiness unless it is required: shards can have a quorum without it, and
 * `rkv node replace` needs a running cluster.
 */
import { RkvError, toRkvError } from '../common/errors.js';
import type { SupervisedNode } from './node.js';
import { type Probe, probeAll } from './probe.js';
import { within } from './within.js';

/** Returns the gRPC addresses of the nodes that are up. */
export const endpointsOf = (nodes: readonly SupervisedNode[]): string[] =>
  nodes.flatMap(({ state }) =>
    state.kind === 'up' && state.addresses.grpc !== null ? [state.addresses.grpc] : [],
  );

const failuresOf = (nodes: readonly SupervisedNode[]): RkvError[] =>
  nodes.flatMap(({ state }) => (state.kind === 'failed' ? [state.error] : []));

/**
 * Waits until each node is up or has failed with an error that `mayFail` accepts. Rejects with any
 * other failure, or with `NOT_READY` at `deadline` (a `performance.now()` time).
 */
export async function allAnswered(
  nodes: readonly SupervisedNode[],
  deadline: number,
  mayFail: (error: RkvError) => boolean,
): Promise<void> {
  const answers = nodes.map(async (node) => {
    try {
      await node.whenUp();
    } catch (thrown) {
      if (node.state.kind !== 'failed' || !mayFail(node.state.error)) throw thrown;
    }
  });
  await within(Promise.all(answers), deadline, () => {
    const late = nodes.filter(({ state }) => state.kind !== 'up' && state.kind !== 'failed');
    const words = `not ready in time: node ${late.map(({ id }) => id).join(', ')}`;
    return [words, ...failuresOf(nodes).map(({ message }) => message)].join('; ');
  });
}

export interface Proof {
  /** Cluster name, for error messages. */
  readonly name: string;
  readonly nodes: readonly SupervisedNode[];
  /** Nodes whose failure fails the check. Other nodes are skipped once they fail. */
  readonly needed: readonly SupervisedNode[];
  /** A `performance.now()` time. */
  readonly deadline: number;
  readonly probe: Probe;
}

/**
 * Waits until the probe succeeds through every node that is up. Rejects if a required node fails,
 * or at the deadline with the most specific cause available.
 */
export async function mustServe({ name, nodes, needed, deadline, probe }: Proof): Promise<void> {
  for (;;) {
    const endpoints = endpointsOf(nodes);
    if (endpoints.length === 0) {
      throw whyNotReady(name, nodes, new RkvError('NOT_READY', 'no node is up'));
    }
    const served = probeAll(endpoints, deadline - performance.now(), probe);
    const failed = await whoFails(nodes, served).catch((thrown: unknown) => {
      const error = toRkvError(thrown);
      throw error.code === 'NOT_READY' ? whyNotReady(name, nodes, error) : error;
    });
    if (failed === null) return;
    if (needed.includes(failed.node)) throw failed.error;
  }
}

/**
 * Prefers a node's own failure. Otherwise lists the killed nodes, which stay down until restarted.
 */
function whyNotReady(name: string, nodes: readonly SupervisedNode[], error: RkvError): RkvError {
  const [failure] = failuresOf(nodes);
  if (failure !== undefined) return failure;
  const down = nodes.flatMap(({ id, state }) => (state.kind === 'down' ? [id] : []));
  if (down.length === 0) return error;
  const hint = `rkv cluster restart --name ${name}`;
  return new RkvError(error.code, `${error.message}; down: node ${down.join(', ')}`, { hint });
}

interface Failed {
  readonly node: SupervisedNode;
  readonly error: RkvError;
}

/** Returns the first node to fail before `work` resolves, or null. Rejects if `work` does. */
async function whoFails(
  nodes: readonly SupervisedNode[],
  work: Promise<void>,
): Promise<Failed | null> {
  const unwatch: (() => void)[] = [];
  const failing = new Promise<Failed>((resolve) => {
    for (const node of nodes) unwatch.push(node.onFailure((error) => resolve({ node, error })));
  });
  try {
    return await Promise.race([work.then(() => null), failing]);
  } finally {
    for (const end of unwatch) end();
  }
}
