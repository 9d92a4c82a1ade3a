/** The input from which findings are derived, and the phrases that they share. */

import type { ClusterStatus, Finding, NodeStatus, ShardStatus } from '../../api/status.js';
import type { Options } from '../../config/options.js';
import type { ClusterMetadata } from '../metadata/cluster-metadata.js';
import type { NodeConditions, NodeReport } from './reports.js';

export interface Observations {
  readonly status: ClusterStatus;
  readonly metadata: ClusterMetadata;
  /** By node ID, for the nodes that responded. */
  readonly reports: ReadonlyMap<
    number,
    Pick<NodeReport, 'groups' | 'load' | 'tables' | 'storeDamage' | 'conditions' | 'indexes'>
  >;
  readonly options: Options;
  /** Unix time in milliseconds. */
  readonly now: number;
}

export const ids = (nodes: readonly NodeStatus[]): number[] => nodes.map(({ id }) => id);

export const votersOf = ({ members }: ShardStatus) =>
  members.filter(({ role }) => role === 'voter');

export const seconds = (ms: number): string => `${Math.round(ms / 1000)} s`;

/** The start of a sentence, such as "Node 4 has" or "Nodes 4, 5 have". */
export const subject = (nodes: readonly NodeStatus[], singular: string, plural: string): string =>
  nodes.length === 1
    ? `Node ${ids(nodes)} ${singular}`
    : `Nodes ${ids(nodes).join(', ')} ${plural}`;

/** Empty if the node is down. */
export const conditionsOf = (
  { id }: NodeStatus,
  { reports }: Observations,
): Partial<NodeConditions> => reports.get(id)?.conditions ?? {};

/** One finding about all of `nodes`, or none if that is empty. */
export const aboutNodes = (
  nodes: readonly NodeStatus[],
  finding: Omit<Finding, 'nodes'>,
): Finding[] => (nodes.length === 0 ? [] : [{ ...finding, nodes: ids(nodes) }]);

/** How to start the balancer, or null if it runs. */
export function stoppedBalancer({ metadata, options }: Observations): string | null {
  if (!metadata.balancing) return 'The balancer is paused. Run `rkv balance resume`.';
  return options.balanceMs === 0 ? 'The balancer is off. Run `rkv config set balanceMs 5s`.' : null;
}
