/** What the two `recover` commands share: the plan for eyes, and the question who still lives. */
import { connect } from '../client/connect.js';
import { RkvError } from '../common/errors.js';
import type { PlannedShard, RecoveryPlan } from '../tools/recover/plan.js';
import { sizeOf } from './status-view.js';
import type { Cell, Table } from './table.js';

const ASK_MS = 2_000;

/** Throws CONFLICT when a node answers that the plan takes for lost. */
export async function mustBeLost({ cluster, lost }: RecoveryPlan): Promise<void> {
  for (const { node, grpc } of lost) {
    if (grpc === null || (await clusterAt(grpc)) !== cluster.id) continue;
    throw new RkvError('CONFLICT', `node ${node} is not lost: it answers at ${grpc}`, {
      hint: 'start the others, and see: rkv status',
    });
  }
}

/** The id of the cluster whose node answers there; null: nobody does. */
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
  whole: 'a majority survives: nothing is lost',
  kept: 'goes on from one copy: what was acknowledged behind it is lost',
  gone: 'no copy survives: it begins anew, empty',
};

export function planTable(table: Table, { cluster, lost, meta, shards }: RecoveryPlan): string {
  const rows = [meta, ...shards].map((shard): Cell[] => [
    shard.id === 0 ? 'catalogue' : shard.id,
    shard.id === 0 ? null : shard.slots.join('-'),
    shard.node,
    shard.index,
    shard.asOf,
    shard.keys,
    sizeOf(shard.bytes),
    FATES[shard.fate],
  ]);
  const head = ['SHARD', 'SLOTS', 'NODE', 'INDEX', 'AS OF', 'KEYS', 'BYTES', 'WHAT COMES OF IT'];
  const nodes = lost.map(({ node }) => node).join(', ');
  return `cluster ${cluster.name}: nodes ${nodes} are lost for good\n${table(head, rows)}\n`;
}
