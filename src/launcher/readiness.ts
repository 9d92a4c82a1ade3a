/**
 * When a local cluster is ready: every shard has served through each node that is up. A node that
 * has failed keeps the others down only where it is needed itself: the shards have their majority
 * without it, and what helps it, `rkv node replace`, is asked of a running cluster.
 */
import { RkvError, toRkvError } from '../common/errors.js';
import type { SupervisedNode } from './node.js';
import { type Probe, probeAll } from './probe.js';
import { within } from './within.js';

/** Client addresses of the nodes that are up. */
export const endpointsOf = (nodes: readonly SupervisedNode[]): string[] =>
  nodes.flatMap(({ state }) =>
    state.kind === 'up' && state.addresses.grpc !== null ? [state.addresses.grpc] : [],
  );

const failuresOf = (nodes: readonly SupervisedNode[]): RkvError[] =>
  nodes.flatMap(({ state }) => (state.kind === 'failed' ? [state.error] : []));

/**
 * Resolves when each node is up, or has failed in a way that `mayFail` allows. Rejects with the
 * reason of another one, or with NOT_READY at `deadline` (of performance.now), naming who is late.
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
  /** Of the cluster. */
  readonly name: string;
  readonly nodes: readonly SupervisedNode[];
  /** Of these none may fail; any other is left out from then on. */
  readonly needed: readonly SupervisedNode[];
  /** Of performance.now. */
  readonly deadline: number;
  readonly probe: Probe;
}

/**
 * Resolves when every shard has served through each node that is up. Rejects with the reason of a
 * needed node that fails meanwhile; with that of one that had failed before when the others alone
 * do not serve in time; else with what the probe says, and who is down.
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

/** Nodes that were killed on purpose stay down, and may be missed, until somebody starts them. */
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

/** The first node that fails before `work` is done; null: none did. Rejects as `work` does. */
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
