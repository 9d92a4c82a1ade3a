/** The slow logs and the Redis clients of all nodes. Both need the admin right. */
import { useState } from 'preact/hooks';
import {
  CLIENT_ORDERS,
  CLIENT_TYPES,
  type ClientList,
  type ClientStatus,
  type Coverage,
  mainPhases,
  type SlowlogEntry,
  type SlowlogList,
} from '../../api/diagnostics.js';
import { post } from '../api.js';
import { Icon } from '../components/icon.js';
import {
  Button,
  Card,
  ConfirmDialog,
  EmptyState,
  NodeListing,
  Table,
  useDialog,
} from '../components/ui.js';
import { formatBytes, formatCount, formatDuration, formatLatency } from '../format.js';
import { useResource } from '../hooks.js';

const REFRESH_MS = 3000;
/** The nodes filter and sort, so the page stays small however many clients there are. */
const QUERY = 'limit=100&timeout=4s';

const describeCount = (shown: number, omitted: number): string =>
  `Showing ${shown} of ${formatCount(shown + omitted)}`;

function SlowRequestTable({ entries }: { entries: readonly SlowlogEntry[] }) {
  return (
    <Table columns={['Time', 'Duration', 'Phases', 'Shard', 'Command', 'Node', 'Client', 'User']}>
      {entries.map((entry) => (
        <tr key={`${entry.node}-${entry.id}`}>
          <td class="muted">{new Date(entry.time).toLocaleString()}</td>
          <th>{formatLatency(entry.durationMs)}</th>
          <td>
            {mainPhases(entry).map(([name, ms], i) => (
              <div key={name} class={i === 0 ? undefined : 'muted'}>
                {name} {formatLatency(ms)}
              </div>
            ))}
          </td>
          <td>{entry.shard === undefined ? '–' : `${entry.shard} on node ${entry.servedBy}`}</td>
          <td class="mono wrap wide">{entry.command.join(' ')}</td>
          <td>{entry.node}</td>
          <td>
            {entry.address}{' '}
            <div class="muted">
              {entry.api} {entry.name}
            </div>
          </td>
          <td>{entry.user}</td>
        </tr>
      ))}
    </Table>
  );
}

export function SlowlogPage() {
  const { data, error } = useResource<SlowlogList>(`slowlog?${QUERY}`, REFRESH_MS);
  const { entries = [], slowest = [], omitted = 0 } = data ?? {};
  return (
    <>
      {slowest.length > 0 && (
        <Card
          title="Slowest of the last hour"
          aside={<span class="muted">See “Why was a request slow?” in the runbook</span>}
        >
          <SlowRequestTable entries={slowest} />
        </Card>
      )}
      <NodeListing
        title="Newest slow requests"
        note={describeCount(entries.length, omitted)}
        list={data}
        error={error}
      >
        {entries.length === 0 ? (
          <EmptyState icon="slowlog" title="No slow requests">
            Requests that exceed <code>slowlog-log-slower-than</code> appear here.
          </EmptyState>
        ) : (
          <SlowRequestTable entries={entries} />
        )}
      </NodeListing>
    </>
  );
}

/** Also matches the address, because a node reuses client IDs after a restart. */
async function disconnect({ node, id, address }: ClientStatus): Promise<void> {
  const filter = `node=${node}&id=${id}&address=${encodeURIComponent(address)}`;
  const { unreachable } = await post<Coverage>(`clients/kill?${filter}`);
  if (unreachable.length > 0)
    throw new Error(`node ${node} did not respond, so the client may still be connected`);
}

export function ClientsPage() {
  const [filter, setFilter] = useState({ search: '', type: '', sort: '' });
  const [dialog, openDialog] = useDialog();
  const query = new URLSearchParams(Object.entries(filter).filter(([, value]) => value !== ''));
  const { data, error, refresh } = useResource<ClientList>(`clients?${QUERY}&${query}`, REFRESH_MS);
  const { clients = [], omitted = 0 } = data ?? {};
  const update = (field: keyof typeof filter) => (event: { currentTarget: { value: string } }) =>
    setFilter({ ...filter, [field]: event.currentTarget.value.trim() });
  const confirm = (client: ClientStatus) =>
    openDialog(
      <ConfirmDialog
        destructive
        title={`Disconnect ${client.address}?`}
        action="Disconnect client"
        onConfirm={() => disconnect(client).then(refresh)}
      >
        <p class="muted">Commands that it has sent may still run. Most clients reconnect.</p>
      </ConfirmDialog>,
    );
  return (
    <>
      <div class="toolbar">
        <div class="search">
          <Icon name="search" />
          <input
            type="search"
            placeholder="Address, name, user, library or command"
            onInput={update('search')}
          />
        </div>
        <select aria-label="Type" onChange={update('type')}>
          <option value="">All types</option>
          {CLIENT_TYPES.map((type) => (
            <option key={type}>{type}</option>
          ))}
        </select>
        <select aria-label="Order" onChange={update('sort')}>
          {CLIENT_ORDERS.map((order) => (
            <option key={order} value={order} label={`Sort by ${order}`} />
          ))}
        </select>
      </div>
      <NodeListing
        title="Redis clients"
        note={describeCount(clients.length, omitted)}
        list={data}
        error={error}
      >
        <Table
          columns={[
            'Client',
            'Node',
            'User',
            'Library',
            'Last command',
            'Age',
            'Idle',
            'Memory',
            '',
          ]}
        >
          {clients.map((client) => (
            <tr key={client.id}>
              <th>
                {client.address} <span class="muted">{client.name}</span>
              </th>
              <td>{client.node}</td>
              <td>{client.user}</td>
              <td class="muted">{client.library || '–'}</td>
              <td class="mono">{client.command}</td>
              <td>{formatDuration(client.ageMs)}</td>
              <td>{formatDuration(client.idleMs)}</td>
              <td>{formatBytes(client.memoryBytes)}</td>
              <td class="actions">
                <Button onClick={() => confirm(client)}>Disconnect</Button>
              </td>
            </tr>
          ))}
        </Table>
      </NodeListing>
      {dialog}
    </>
  );
}
