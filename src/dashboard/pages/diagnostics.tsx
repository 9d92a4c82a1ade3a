/** The slow logs and the Redis clients of all nodes. Both need the admin right. */
import { useState } from 'preact/hooks';
import {
  CLIENT_ORDERS,
  CLIENT_TYPES,
  type ClientList,
  type ClientStatus,
  type Coverage,
  type SlowlogList,
} from '../../api/diagnostics.js';
import { post } from '../api.js';
import { Icon } from '../components/icon.js';
import {
  Button,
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

export function SlowlogPage() {
  const { data, error } = useResource<SlowlogList>(`slowlog?${QUERY}`, REFRESH_MS);
  const { entries = [], omitted = 0 } = data ?? {};
  return (
    <NodeListing
      title="Slow log"
      note={describeCount(entries.length, omitted)}
      list={data}
      error={error}
    >
      {entries.length === 0 ? (
        <EmptyState icon="slowlog" title="No slow commands">
          Redis commands that exceed <code>slowlog-log-slower-than</code> appear here.
        </EmptyState>
      ) : (
        <Table columns={['Time', 'Duration', 'Command', 'Node', 'Client', 'User']}>
          {entries.map(({ node, id, time, durationMs, command, address, name, user }) => (
            <tr key={`${node}-${id}`}>
              <td class="muted">{new Date(time).toLocaleString()}</td>
              <th>{formatLatency(durationMs)}</th>
              <td class="mono wrap wide">{command.join(' ')}</td>
              <td>{node}</td>
              <td>
                {address} <span class="muted">{name}</span>
              </td>
              <td>{user}</td>
            </tr>
          ))}
        </Table>
      )}
    </NodeListing>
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
