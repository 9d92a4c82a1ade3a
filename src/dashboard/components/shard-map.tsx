import type { ClusterStatus, MemberStatus, ShardStatus } from '../../api/status.js';
import { formatCompact } from '../format.js';
import { Card } from './ui.js';

/** Followers of a busy shard are always a few entries behind. */
const LAGGING_ENTRIES = 1000;

export function replicaState(shard: ShardStatus, member: MemberStatus): string {
  if (member.state === 'down') return 'down';
  if (member.quarantined) return 'quarantined';
  if (member.node === shard.leader) return 'leader';
  if (member.state === 'snapshot' || member.lag >= LAGGING_ENTRIES) return 'lagging';
  return member.role === 'learner' ? 'learner' : 'follower';
}

function ReplicaCell({ shard, node }: { shard: ShardStatus; node: number }) {
  const member = shard.members.find((candidate) => candidate.node === node);
  if (member === undefined) return <span class="replica absent" />;
  const state = replicaState(shard, member);
  const lag = state === 'down' || shard.leader === null ? '' : `lag ${formatCompact(member.lag)}`;
  const detail = state === 'leader' ? `${formatCompact(shard.keys)} keys` : lag;
  return (
    <span
      class={`replica ${state}`}
      title={`Shard ${shard.id} on node ${node}: ${state} ${detail}`}
    >
      <span class="sentence">{state}</span> <small>{detail}</small>
    </span>
  );
}

/** One row per node and one column per shard, wider for shards with more hash slots. */
export function ShardMap({ status: { nodes, shards } }: { status: ClusterStatus }) {
  const legend = ['leader', 'follower', 'lagging', 'down'].map((state) => (
    <li key={state}>
      <i class={state} />
      <span class="sentence">{state}</span>
    </li>
  ));
  return (
    <Card title="Shard map" aside={<ul class="legend">{legend}</ul>}>
      <div class="shard-map">
        <div class="map-nodes">
          <span />
          {nodes.map(({ id }) => (
            <span key={id}>Node {id}</span>
          ))}
        </div>
        {shards
          .toSorted((a, b) => a.slots[0] - b.slots[0])
          .map((shard) => (
            <a
              key={shard.id}
              href={`#/shards/${shard.id}`}
              style={{ flexGrow: shard.slots[1] - shard.slots[0] + 1 }}
            >
              <span class="map-heading">
                <b>Shard {shard.id}</b>{' '}
                <small class="muted">
                  {shard.state === 'serving' ? shard.slots.join('–') : shard.state}
                </small>
              </span>
              {nodes.map(({ id }) => (
                <ReplicaCell key={id} shard={shard} node={id} />
              ))}
            </a>
          ))}
      </div>
    </Card>
  );
}
