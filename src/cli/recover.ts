/** Helpers shared by `recover plan` and `recover apply`. */

import { groupName } from '../api/status.js';
import { ERRORS, RkvError } from '../common/errors.js';
import { fetchStatus } from '../launcher/endpoints.js';
import type { InDoubtTransaction, ListedKey } from '../tools/recover/in-doubt.js';
import type { PlannedShard, RecoveryPlan } from '../tools/recover/plan.js';
import { formatSize } from './status-view.js';
import { type Cell, table } from './table.js';

const PROBE_TIMEOUT_MS = 2_000;

/** Throws `CONFLICT` if a node that the plan considers lost is still responding. */
export async function checkLostNodesUnreachable({ cluster, lost }: RecoveryPlan): Promise<void> {
  for (const { node, grpc } of lost) {
    if (grpc === null || !(await mayBeMember(grpc, cluster.id))) continue;
    throw new RkvError('CONFLICT', `node ${node} is not lost: it is responding at ${grpc}`, {
      hint: 'start the other nodes, then run rkv status',
    });
  }
}

/** A node that demands TLS or a password hides its cluster ID, so it is assumed to be a member. */
async function mayBeMember(address: string, clusterId: string): Promise<boolean> {
  try {
    const { cluster } = await fetchStatus({ endpoints: [address], timeoutMs: PROBE_TIMEOUT_MS });
    return cluster.id === clusterId;
  } catch (error) {
    return error instanceof RkvError && error.exitCode === ERRORS.NOT_ALLOWED.exitCode;
  }
}

const OUTCOME_TEXT: Readonly<Record<PlannedShard['fate'], string>> = {
  whole: 'quorum intact: no data loss',
  kept: 'best surviving copy: acknowledged writes may be lost',
  gone: 'no surviving replica: recreated empty',
};

export function planTable(plan: RecoveryPlan): string {
  const { cluster, lost, meta, shards, failures } = plan;
  const rows = [meta, ...shards].map((shard): Cell[] => [
    shard.id === 0 ? 'meta' : shard.id,
    shard.id === 0 ? null : shard.slots.join('-'),
    shard.nodes.join(' '),
    shard.index,
    shard.asOf,
    shard.keys,
    formatSize(shard.bytes),
    OUTCOME_TEXT[shard.fate],
  ]);
  const head = ['SHARD', 'SLOTS', 'NODES', 'INDEX', 'AS OF', 'KEYS', 'BYTES', 'OUTCOME'];
  const nodes = lost.map(({ node }) => node).join(', ');
  const loss = lost.length === 0 ? 'no node is lost' : `nodes ${nodes} are permanently lost`;
  const stops = failures.map(({ node, shard, index, lastIndex, reason }) =>
    index === null
      ? `node ${node}: its copy of ${groupName(shard)} is damaged and not used (${reason})\n`
      : `node ${node}: ${groupName(shard)} cannot apply log entry ${index}, so this copy gives up entries ${index} to ${lastIndex} (${reason})\n`,
  );
  return `cluster ${cluster.name}: ${loss}\n${table(head, rows)}\n${stops.join('')}${warningsReport(plan)}`;
}

const MAX_LISTED_KEYS = 10;

function listKeys(keys: readonly ListedKey[]): string {
  const names = keys
    .slice(0, MAX_LISTED_KEYS)
    .map(({ database, key }) => `${JSON.stringify(key)} (db ${database})`);
  if (keys.length > names.length) names.push(`and ${keys.length - names.length} more`);
  return names.join(', ');
}

export function planWarnings({ warnings, droppedWrites }: RecoveryPlan): string[] {
  const lines = [...warnings];
  const deleted = droppedWrites.filter(({ isDeleted }) => isDeleted);
  if (droppedWrites.length > 0)
    lines.push(`Transactions lose their writes to these keys: ${listKeys(droppedWrites)}`);
  if (deleted.length > 0) lines.push(`These half-written keys are deleted: ${listKeys(deleted)}`);
  return lines;
}

/** One line per warning, or an empty string. */
export const warningsReport = (plan: RecoveryPlan): string =>
  planWarnings(plan)
    .map((line) => `warning: ${line}\n`)
    .join('');

/** One line per transaction, or an empty string. */
export function inDoubtReport(transactions: readonly InDoubtTransaction[]): string {
  if (transactions.length === 0) return '';
  const lines = transactions.map(({ outcome, keys }) => `  ${outcome}: ${listKeys(keys)}\n`);
  return `These transactions are resolved at startup. Check their keys, since a shard that lost writes may lack its part:\n${lines.join('')}`;
}
