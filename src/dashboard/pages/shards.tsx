import { useContext, useEffect, useState } from 'preact/hooks';
import { hasReport, type ShardStatus } from '../../api/status.js';
import { BUCKETS, SLOTS_PER_BUCKET } from '../../shard/slot.js';
import { post } from '../api.js';
import { replicaState, ShardMap } from '../components/shard-map.js';
import {
  AdminButton,
  Badge,
  Card,
  ConfirmDialog,
  DenialNote,
  DenialsContext,
  Field,
  Table,
  useDialog,
} from '../components/ui.js';
import { formatBytes, formatCount, plural } from '../format.js';
import { type Cluster, useRoute } from '../hooks.js';

const COLUMNS = [
  'Shard',
  'State',
  'Slots',
  'Leader',
  'Term',
  'Keys',
  'Size',
  'Reads/s',
  'Writes/s',
  '',
];

const bucketCount = ({ slots: [first, last] }: ShardStatus) =>
  (last - first + 1) / SLOTS_PER_BUCKET;

const transferTargets = (shard: ShardStatus) =>
  shard.members.filter((member) => replicaState(shard, member) === 'follower');

function SplitDialog({ shard }: { shard: ShardStatus }) {
  const [first, last] = shard.slots;
  const [splitSlot, setSplitSlot] = useState(
    first + Math.floor(bucketCount(shard) / 2) * SLOTS_PER_BUCKET,
  );
  return (
    <ConfirmDialog
      title={`Split shard ${shard.id}?`}
      action="Split shard"
      onConfirm={() => post(`shards/${shard.id}/split`, { at: splitSlot })}
    >
      <p class="muted">
        Divides {plural(shard.keys, 'key')} between two shards on the same nodes. The shard keeps
        serving requests.
      </p>
      <Field
        label="Split point"
        type="range"
        min={first + SLOTS_PER_BUCKET}
        max={last}
        step={SLOTS_PER_BUCKET}
        value={splitSlot}
        onInput={(event) => setSplitSlot(event.currentTarget.valueAsNumber)}
      />
      <div class="split-preview">
        <span class="replica follower" style={{ flexGrow: splitSlot - first }}>
          Shard {shard.id}{' '}
          <small>
            {first}–{splitSlot - 1}
          </small>
        </span>
        <span class="replica leader" style={{ flexGrow: last + 1 - splitSlot }}>
          New shard{' '}
          <small>
            {splitSlot}–{last}
          </small>
        </span>
      </div>
    </ConfirmDialog>
  );
}

const DivideDialog = () => (
  <ConfirmDialog
    title="Divide the keyspace?"
    action="Divide"
    onConfirm={(fields) => post('shards/split', { into: Number(fields.get('into')) })}
  >
    <p class="muted">
      Makes shards of about equal size, which the balancer never merges. More shards can use more
      nodes, but requests that span them cost more.
    </p>
    <Field label="Number of shards" name="into" type="number" min={1} max={BUCKETS} required />
  </ConfirmDialog>
);

const TransferDialog = ({ shard }: { shard: ShardStatus }) => (
  <ConfirmDialog
    title={`Transfer leadership of shard ${shard.id}?`}
    action="Transfer leadership"
    onConfirm={(fields) => post(`shards/${shard.id}/transfer`, { to: Number(fields.get('to')) })}
  >
    <p class="muted">
      Node {shard.leader} is the leader. Writes pause briefly during the transfer, and the leader
      stays pinned to the new node until you unpin it.
    </p>
    <label>
      New leader
      <select name="to">
        {transferTargets(shard).map(({ node }) => (
          <option key={node} value={node}>
            Node {node}
          </option>
        ))}
      </select>
    </label>
  </ConfirmDialog>
);

function FigureCells(shard: ShardStatus) {
  if (!hasReport(shard))
    return (
      <td class="muted" colSpan={5}>
        No replica responded
      </td>
    );
  return (
    <>
      <td>{shard.term}</td>
      <td>{formatCount(shard.keys)}</td>
      <td>{formatBytes(shard.bytes)}</td>
      <td>{formatCount(shard.readsPerSecond)}</td>
      <td>{formatCount(shard.writesPerSecond)}</td>
    </>
  );
}

const UnpinDialog = ({ shard }: { shard: ShardStatus }) => (
  <ConfirmDialog
    title={`Unpin the leader of shard ${shard.id}?`}
    action="Unpin leader"
    onConfirm={() => post(`shards/${shard.id}/unpin`, {})}
  >
    <p class="muted">
      The balancer may then move the leader, for example into the leader zone or toward the clients.
    </p>
  </ConfirmDialog>
);

export function ShardsPage({ status }: Cluster) {
  const [, selected] = useRoute();
  const [dialog, openDialog] = useDialog();
  const divide = () => openDialog(<DivideDialog />);
  useEffect(() => document.getElementById(`shard-${selected}`)?.focus(), [selected]);
  return (
    <>
      <ShardMap status={status} />
      <Card title="Shards" aside={<AdminButton onClick={divide}>Divide keyspace</AdminButton>}>
        <Table columns={COLUMNS}>
          {status.shards.map((shard) => (
            <tr
              key={shard.id}
              id={`shard-${shard.id}`}
              tabIndex={-1}
              aria-current={`${shard.id}` === selected}
            >
              <th>Shard {shard.id}</th>
              <td>
                <Badge state={shard.state} />
              </td>
              <td class="muted">{shard.slots.join('–')}</td>
              <td>
                {shard.leader === null ? '–' : `Node ${shard.leader}`}
                {shard.pinnedTo !== undefined && (
                  <span class="tag">pinned to {shard.pinnedTo}</span>
                )}
              </td>
              <FigureCells {...shard} />
              <td class="actions">
                <AdminButton
                  disabled={shard.state !== 'serving' || bucketCount(shard) < 2}
                  onClick={() => openDialog(<SplitDialog shard={shard} />)}
                >
                  Split
                </AdminButton>
                <AdminButton
                  disabled={shard.leader === null || transferTargets(shard).length === 0}
                  onClick={() => openDialog(<TransferDialog shard={shard} />)}
                >
                  Transfer
                </AdminButton>
                {shard.pinnedTo !== undefined && (
                  <AdminButton onClick={() => openDialog(<UnpinDialog shard={shard} />)}>
                    Unpin
                  </AdminButton>
                )}
              </td>
            </tr>
          ))}
        </Table>
        <DenialNote denial={useContext(DenialsContext).administer} />
      </Card>
      {dialog}
    </>
  );
}
