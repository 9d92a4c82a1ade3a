import { IMPORT_BACKUP_ID } from '../../common/backup.js';
import type { ClusterStatus, NodeStatus } from '../../common/status.js';
import { Chart, type ChartSpec } from '../components/chart.js';
import { Icon } from '../components/icon.js';
import { ShardMap } from '../components/shard-map.js';
import { Badge, Card, Table } from '../components/ui.js';
import {
  formatBytes,
  formatCompact,
  formatCount,
  formatDuration,
  formatLatency,
  plural,
  sum,
} from '../format.js';
import type { Cluster } from '../hooks.js';

const THROUGHPUT: ChartSpec = {
  title: 'Throughput',
  format: formatCompact,
  lines: [
    { field: 'resp', label: 'Redis', color: '#6d70f2' },
    { field: 'grpc', label: 'gRPC', color: '#14b8a6' },
    { field: 'http', label: 'HTTP', color: '#e79a1b' },
  ],
};

const LATENCY: ChartSpec = {
  title: 'Latency',
  format: formatLatency,
  lines: [
    { field: 'p50Ms', label: 'p50', color: '#2b9fe8' },
    { field: 'p99Ms', label: 'p99', color: '#c065e0' },
  ],
};

const Stat = ({ label, value, detail }: Record<'label' | 'value' | 'detail', string>) => (
  <section class="card stat" aria-label={label}>
    <h2>{label}</h2>
    <strong>{value}</strong>
    <span class="muted">{detail}</span>
  </section>
);

const ImportBanner = () => (
  <div class="banner warn">
    <Icon name="alert" />
    <p>
      <strong>The cluster is read-only while it follows a Redis server.</strong> End the import with{' '}
      <code>rkv import --cutover</code> or <code>--abort</code>.
    </p>
  </div>
);

function HealthBanner({ cluster, meta, nodes, shards }: ClusterStatus) {
  if (cluster.health === 'ok') return null;
  const leaderless = shards.filter(({ leader }) => leader === null).length;
  const causes = [
    ...(cluster.restoring && cluster.restoring !== IMPORT_BACKUP_ID
      ? [`Keys are unavailable until backup ${cluster.restoring} is fully restored.`]
      : []),
    ...nodes.filter(({ state }) => state === 'down').map(({ id }) => `Node ${id} is down.`),
    ...nodes
      .filter(({ nearlyFull }) => nearlyFull)
      .map(({ id }) => `Node ${id} is out of disk space.`),
    ...(meta.leader === null ? ['The metadata group has no leader.'] : []),
  ];
  return (
    <div class={`banner ${cluster.health === 'degraded' ? 'warn' : 'bad'}`}>
      <Icon name="alert" />
      <p>
        <strong>{causes.join(' ') || 'Some replicas are not in sync.'}</strong>{' '}
        {leaderless === 0
          ? 'Every shard still has a leader.'
          : `${plural(leaderless, 'shard')} cannot serve requests until a majority of replicas elects a leader.`}
      </p>
    </div>
  );
}

function NodeRow({ node, status: { shards } }: { node: NodeStatus; status: ClusterStatus }) {
  const hosted = shards.filter(({ members }) => members.some((member) => member.node === node.id));
  return (
    <tr>
      <th>
        Node {node.id}
        {Object.entries(node.labels).map(([name, value]) => (
          <span key={name} class="tag">
            {name}={value}
          </span>
        ))}
      </th>
      <td>
        <Badge state={node.nearlyFull ? 'disk-full' : node.state} />
      </td>
      <td class="muted">{node.addresses.grpc ?? '–'}</td>
      <td class="muted">{node.addresses.redis ?? '–'}</td>
      <td>
        {hosted.filter(({ leader }) => leader === node.id).length} of {hosted.length}
      </td>
      <td>{formatBytes(sum(hosted.map(({ bytes }) => bytes)))}</td>
      <td>{node.uptimeMs === null ? '–' : formatDuration(node.uptimeMs)}</td>
      <td class="muted">{node.version ?? '–'}</td>
    </tr>
  );
}

export function OverviewPage({ status, history }: Cluster) {
  const { nodes, shards } = status;
  const traffic = history.at(-1)?.traffic;
  const nodesUp = nodes.filter(({ uptimeMs }) => uptimeMs !== null).length;
  const serving = shards.filter(({ state }) => state !== 'no-leader' && state !== 'frozen').length;
  return (
    <>
      <HealthBanner {...status} />
      {status.cluster.restoring === IMPORT_BACKUP_ID && <ImportBanner />}
      <div class="stats">
        <Stat
          label="Nodes up"
          value={`${nodesUp} / ${nodes.length}`}
          detail={`${serving} of ${plural(shards.length, 'shard')} serving`}
        />
        <Stat
          label="Keys"
          value={formatCount(sum(shards.map(({ keys }) => keys)))}
          detail={`${formatBytes(sum(shards.map(({ bytes }) => bytes)))} before replication`}
        />
        <Stat
          label="Requests per second"
          value={traffic ? formatCount(traffic.resp + traffic.grpc + traffic.http) : '–'}
          detail={
            traffic ? `${plural(Math.round(traffic.errors), 'error')} per second` : 'Measuring'
          }
        />
        <Stat
          label="Median latency"
          value={traffic?.p50Ms ? formatLatency(traffic.p50Ms) : '–'}
          detail={traffic?.p99Ms ? `99% within ${formatLatency(traffic.p99Ms)}` : 'No requests'}
        />
      </div>
      <div class="charts">
        <Chart spec={THROUGHPUT} history={history} />
        <Chart spec={LATENCY} history={history} />
      </div>
      <ShardMap status={status} />
      <Card title="Nodes">
        <Table
          columns={['Node', 'State', 'gRPC', 'Redis', 'Shards led', 'Data', 'Uptime', 'Version']}
        >
          {nodes.map((node) => (
            <NodeRow key={node.id} node={node} status={status} />
          ))}
        </Table>
      </Card>
    </>
  );
}
