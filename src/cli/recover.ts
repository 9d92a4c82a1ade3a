/** Helpers shared by `recover plan` and `recover apply`. */
import { connect } from '../client/connect.js';
import { RkvError } from '../common/errors.js';
import type { PlannedShard, RecoveryPlan } from '../tools/recover/plan.js';
import { sizeOf } from './status-view.js';
import type { Cell, Table } from './table.js';

const ASK_MS = 2_000;

/** Throws `CONFLICT` if a node that the plan considers lost is still responding. */
export async function mustBeLost({ cluster, lost }: RecoveryPlan): Promise<void> {
  for (const { node, grpc } of lost) {
    if (grpc === null || (await clusterAt(grpc)) !== cluster.id) continue;
    throw new RkvError('CONFLICT', `node ${node} is not lost: it is responding at ${grpc}`, {
      hint: 'start the other nodes, then run rkv status',
    });
  }
}

/** Returns the cluster ID of the node at `address`, or null if it is unreachable. */
async function clusterAt(address: string): Promise<string | null> {
  try {
    const client = await connect({ endpoints: [address], timeoutMs: ASK_MS });
    try {
      return (await client.admin.status({ timeoutMs: ASK_MS })).cluster.id;
    } finally {
      await client.close();
    }
  } catch {
    return null;
  }
}

const FATES: Readonly<Record<PlannedShard['fate'], string>> = {
  whole: 'quorum intact: no data loss',
  kept: 'restored from one replica: later acknowledged writes are lost',
  gone: 'no surviving replica: recreated empty',
};

export function planTable(table: Table, { cluster, lost, meta, shards }: RecoveryPlan): string {
  const rows = [meta, ...shards].map((shard): Cell[] => [
    shard.id === 0 ? 'meta' : shard.id,
    shard.id === 0 ? null : shard.slots.join('-'),
    shard.node,
    shard.index,
    shard.asOf,
    shard.keys,
    sizeOf(shard.bytes),
    FATES[shard.fate],
  ]);
  const head = ['SHARD', 'SLOTS', 'NODE', 'INDEX', 'AS OF', 'KEYS', 'BYTES', 'OUTCOME'];
  const nodes = lost.map(({ node }) => node).join(', ');
  return `cluster ${cluster.name}: nodes ${nodes} are permanently lost\n${table(head, rows)}\n`;
}
