import {
  type ArchiveStatus,
  type ClusterStatus,
  FINDING_SEVERITY,
  type NodeStatus,
} from '../../api/status.js';
import type { History, NodeResources } from '../../common/metrics.js';
import { Chart, type ChartSpec } from '../components/chart.js';
import { FindingBanner, FindingNote } from '../components/findings.js';
import { ShardMap } from '../components/shard-map.js';
import { Badge, Card, ErrorBanner, Table } from '../components/ui.js';
import {
  formatBytes,
  formatCompact,
  formatCount,
  formatDuration,
  formatLatency,
  formatPercent,
  plural,
  sum,
} from '../format.js';
import { type Cluster, useResource } from '../hooks.js';

const HISTORY_POLL_MS = 2000;

const THROUGHPUT: ChartSpec = {
  title: 'Throughput',
  showsRequests: true,
  format: formatCompact,
  lines: [
    { field: 'resp', label: 'Redis', color: '#6d70f2' },
    { field: 'grpc', label: 'gRPC', color: '#14b8a6' },
    { field: 'http', label: 'HTTP', color: '#e79a1b' },
  ],
};

const LATENCY: ChartSpec = {
  title: 'Latency',
  showsRequests: true,
  format: formatLatency,
  lines: [
    { field: 'p50Ms', label: 'p50', color: '#2b9fe8' },
    { field: 'p99Ms', label: 'p99', color: '#c065e0' },
  ],
};

const ERRORS: ChartSpec = {
  title: 'Errors',
  format: formatCompact,
  lines: [{ field: 'errors', label: 'Per second', color: '#e5484d' }],
};

const resourceChart = (title: string, resource: 'Cpu' | 'Memory'): ChartSpec => ({
  title,
  format: formatPercent,
  lines: [
    { field: `mean${resource}Percent`, label: 'Average', color: '#2b9fe8' },
    { field: `max${resource}Percent`, label: 'Highest', color: '#c065e0' },
  ],
});

const CPU = resourceChart('CPU', 'Cpu');
const MEMORY = resourceChart('Memory', 'Memory');

const Stat = ({ label, value, detail }: Record<'label' | 'value' | 'detail', string>) => (
  <section class="card stat" aria-label={label}>
    <h2>{label}</h2>
    <strong>{value}</strong>
    <span class="muted">{detail}</span>
  </section>
);

const ArchiveStat = ({ running, lastPointAgeMs }: ArchiveStatus) => (
  <Stat
    label="Last restorable point"
    value={lastPointAgeMs === undefined ? 'None yet' : `${formatDuration(lastPointAgeMs)} ago`}
    detail={running ? 'Archiver running' : 'Archiver stopped'}
  />
);

function ResourceCells({ cpuPercent, residentBytes, limitBytes, availableBytes }: NodeResources) {
  return (
    <>
      <td>{cpuPercent === null ? '–' : formatPercent(cpuPercent)}</td>
      <td>
        {formatBytes(residentBytes)} <span class="muted">of {formatBytes(limitBytes)}</span>
        <progress class="meter" aria-label="Memory use" value={residentBytes} max={limitBytes} />
      </td>
      <td>{availableBytes === null ? '–' : formatBytes(availableBytes)}</td>
    </>
  );
}

interface NodeRowProps extends Pick<ClusterStatus, 'shards'> {
  node: NodeStatus;
  resources: NodeResources | undefined;
}

function NodeRow({ node, shards, resources }: NodeRowProps) {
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
        {node.cordoned && <span class="tag">cordoned</span>}
      </td>
      {resources && node.uptimeMs !== null ? (
        <ResourceCells {...resources} />
      ) : (
        <td class="muted" colSpan={3}>
          {node.uptimeMs === null ? 'Did not respond' : 'Measuring'}
        </td>
      )}
      <td>
        {hosted.filter(({ leader }) => leader === node.id).length} of {hosted.length}
      </td>
      <td>{formatBytes(sum(hosted.map(({ bytes }) => bytes)))}</td>
      <td>{node.uptimeMs === null ? '–' : formatDuration(node.uptimeMs)}</td>
      <td class="muted addresses">
        <div>gRPC {node.addresses.grpc ?? '–'}</div>
        <div>Redis {node.addresses.redis ?? '–'}</div>
      </td>
      <td class="muted">{node.version ?? '–'}</td>
    </tr>
  );
}

export function OverviewPage({ status }: Cluster) {
  const { nodes, shards, findings = [] } = status;
  const notes = findings.filter(({ kind }) => FINDING_SEVERITY[kind] === 'info');
  const warnings = findings.filter((finding) => !notes.includes(finding));
  const { data: history, error } = useResource<History>('history', HISTORY_POLL_MS);
  const { points = [], nodes: resources = [] } = history ?? {};
  const traffic = points.at(-1);
  const nodesUp = nodes.filter(({ uptimeMs }) => uptimeMs !== null).length;
  const serving = shards.filter(({ state }) => state !== 'no-leader' && state !== 'frozen').length;
  return (
    <>
      {error?.code !== 'UNREACHABLE' && <ErrorBanner error={error} />}
      {warnings.map((finding) => (
        <FindingBanner key={finding.summary} {...finding} />
      ))}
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
        {status.cluster.archive && <ArchiveStat {...status.cluster.archive} />}
      </div>
      <div class="charts">
        {[THROUGHPUT, LATENCY, ERRORS, CPU, MEMORY].map((spec) => (
          <Chart key={spec.title} spec={spec} history={points} />
        ))}
      </div>
      {points.some(({ missingNodes }) => missingNodes > 0) && (
        <small class="muted">Shaded periods leave out nodes that did not respond.</small>
      )}
      <Card title="Nodes">
        <Table
          columns={[
            'Node',
            'State',
            'CPU',
            'Memory',
            'Free disk',
            'Shards led',
            'Data',
            'Uptime',
            'Addresses',
            'Version',
          ]}
        >
          {nodes.map((node) => (
            <NodeRow
              key={node.id}
              node={node}
              shards={shards}
              resources={resources.find((entry) => entry.node === node.id)}
            />
          ))}
        </Table>
        {notes.map((finding) => (
          <FindingNote key={finding.summary} {...finding} />
        ))}
      </Card>
      <ShardMap status={status} />
    </>
  );
}
