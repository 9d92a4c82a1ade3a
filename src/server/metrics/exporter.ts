/** Samples a node's metrics, and renders them for Prometheus. */

import { type Metric, Registry } from 'prom-client';
import type { Finding } from '../../api/status.js';
import { PEER_TIMEOUT_FRACTION } from '../../cluster/peers/fan-out.js';
import { displayName, indexReports } from '../../cluster/status/indexes.js';
import { type Clock, type PeriodicTask, repeat } from '../../common/clock.js';
import { LATENCY_BOUNDS_MS, type LatencyHistogram } from '../../common/metrics.js';
import { META_GROUP, type NodeId, nodeId } from '../../shard/ids.js';
import type { IndexDefinition } from '../../storage/store/index/types.js';
import { mayListIndex } from '../admin.js';
import type { Caller } from '../auth/caller.js';
import {
  METRICS,
  type MetricDefinition,
  type MetricSources,
  type Scrape,
  type Series,
} from './definitions.js';

const EVENT_LOOP_SAMPLE_MS = 250;
const PING_TIMEOUT_MS = 500;

/** Unlike `monitorEventLoopDelay`, this needs no reset, so scrapers do not affect each other. */
export function sampleEventLoop(clock: Clock, delay: LatencyHistogram): PeriodicTask {
  let expectedAt: number | undefined;
  return repeat(clock, async () => {
    const now = clock.monotonic();
    if (expectedAt !== undefined) delay.observe(Math.max(0, now - expectedAt));
    expectedAt = now + EVENT_LOOP_SAMPLE_MS;
    return EVENT_LOOP_SAMPLE_MS;
  });
}

/**
 * Renders the Prometheus text format. Works without a quorum. An unresponsive peer delays it by at
 * most half a second.
 */
export async function renderMetrics(
  sources: MetricSources,
  eventLoopDelay: LatencyHistogram,
  caller: Caller,
): Promise<string> {
  const { node, meta } = sources;
  const peers = meta.metadata.nodes.map(({ id }) => nodeId(id)).filter((id) => id !== node);
  const pings = peers.map(async (peer) => [peer, await roundTripMs(sources, peer)] as const);
  const [roundTrips, findings] = await Promise.all([Promise.all(pings), clusterFindings(sources)]);
  const roundTripsMs = new Map(roundTrips);
  const indexCopies = labeledIndexCopies(sources, caller);
  const scrape = { ...sources, roundTripsMs, findings, eventLoopDelay, indexCopies };
  // A registry per scrape drops the series of shards that have left this node.
  const registry = new Registry();
  for (const definition of METRICS) {
    const { name, help, type } = definition;
    const values = definition.collect(scrape).flatMap((series) => toSamples(definition, series));
    // prom-client's Histogram cannot be loaded with bucket counts, but a registry needs only `get`.
    const metric = { name, get: () => ({ name, help, type, values }) };
    registry.registerMetric(metric as unknown as Metric);
  }
  return registry.metrics();
}

/** Labels an index with its ID if the caller may not see its name. */
function labeledIndexCopies(
  { raftStore, indexes }: MetricSources,
  caller: Caller,
): Scrape['indexCopies'] {
  const label = (index: IndexDefinition) =>
    mayListIndex(caller, index) ? displayName(index) : String(index.id);
  // An index can briefly coexist with the dropped one whose name it took. Series must be distinct.
  const idsByLabel = new Map([...indexes.definitions].map(([id, index]) => [label(index), id]));
  const copies = indexReports(raftStore, indexes);
  return [...idsByLabel].flatMap(([label, id]) =>
    copies.filter((copy) => copy.id === id).map((copy) => ({ ...copy, label })),
  );
}

/**
 * Returns null unless this node votes in the metadata group. Findings need a report on every replica
 * from every node, so exporting them everywhere would cost the square of the cluster's size.
 */
export async function clusterFindings({
  node,
  raftStore,
  admin,
}: Pick<MetricSources, 'node' | 'raftStore' | 'admin'>): Promise<readonly Finding[] | null> {
  const members = raftStore.replicas.get(META_GROUP)?.stateMachine?.state.descriptor.members;
  if (!members?.some((member) => member.node === node && member.role !== 'learner')) return null;
  return (await admin.status(PING_TIMEOUT_MS / PEER_TIMEOUT_FRACTION)).findings ?? [];
}

async function roundTripMs(sources: MetricSources, peer: NodeId): Promise<number | null> {
  const { clock, peers, raftStore } = sources;
  if (!raftStore.heartbeats.isAlive(peer)) return null;
  const sentAt = clock.monotonic();
  return (await peers.ping(peer, null, PING_TIMEOUT_MS)) ? clock.monotonic() - sentAt : null;
}

function toSamples(
  { name, labels: labelNames }: MetricDefinition,
  [value, ...labelValues]: Series,
) {
  if (value === null) return [];
  const labels = Object.fromEntries(labelNames.map((label, i) => [label, labelValues[i]]));
  if (typeof value === 'number') return [{ metricName: name, labels, value }];
  let cumulative = 0;
  const buckets = Array.from(value.buckets, (count, i) => {
    cumulative += count;
    const boundMs = LATENCY_BOUNDS_MS[i];
    const le = boundMs === undefined ? '+Inf' : boundMs / 1000;
    return { metricName: `${name}_bucket`, labels: { ...labels, le }, value: cumulative };
  });
  return [
    ...buckets,
    { metricName: `${name}_sum`, labels, value: value.sumMs / 1000 },
    { metricName: `${name}_count`, labels, value: value.count },
  ];
}
