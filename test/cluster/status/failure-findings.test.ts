/** Findings from given reports. test/sim/scenarios/findings.test.ts injects real faults. */
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { SUPPORTED_VERSIONS } from '../../../src/api/cluster-versions.js';
import { FINDING_SEVERITY, type IndexStatus } from '../../../src/api/status.js';
import type { ClusterMetadata } from '../../../src/cluster/metadata/cluster-metadata.js';
import { diagnose } from '../../../src/cluster/status/findings.js';
import type { NodeIndexReport } from '../../../src/cluster/status/indexes.js';
import {
  clusterStatus,
  type GroupReport,
  type NodeConditions,
  type NodeReport,
} from '../../../src/cluster/status/reports.js';
import { defaultOptions } from '../../../src/config/options.js';
import { nodeId } from '../../../src/shard/ids.js';
import { newMetadata } from '../metadata/support.js';

const DAY_MS = 86_400_000;
const NOW = 100 * DAY_MS;
/** Cluster time after the wall clocks have jumped ahead. */
const CLUSTER_NOW = NOW - DAY_MS;
const HEALTHY = { ...newMetadata(3, 1), clusterVersion: SUPPORTED_VERSIONS.max };

/** `indexes`, `group` and `conditions` apply to node 1, which leads. */
interface Fault {
  readonly metadata?: Partial<ClusterMetadata>;
  readonly indexes?: Partial<NodeIndexReport>;
  readonly index?: Partial<IndexStatus>;
  readonly group?: Partial<GroupReport>;
  readonly conditions?: Partial<NodeConditions>;
}

function findings(fault: Fault): string {
  const metadata = { ...HEALTHY, ...fault.metadata };
  const { members } = metadata.shards[0]!;
  const progress = members.map(({ replica }) => ({ replica, state: 'replicate' }));
  const report = (id: number) =>
    ({
      node: { id, labels: {} },
      indexes: id === 1 ? fault.indexes : undefined,
      load: { requests: 0, followingRequests: 0 },
      groups: [0, 1].map((group) => ({
        group,
        members,
        progress,
        hottest: [],
        ...(id === 1 && { isLeader: true, ...fault.group }),
      })),
      conditions: { importAppliedUntil: 0, restorePollAgeMs: 0, ...(id === 1 && fault.conditions) },
    }) as unknown as NodeReport;
  const reports = new Map(metadata.nodes.map(({ id }) => [nodeId(id), report(id)]));
  const status = clusterStatus('c', metadata, reports);
  return diagnose({
    status: { ...status, ...(fault.index && { indexes: [fault.index as IndexStatus] }) },
    metadata,
    reports,
    options: defaultOptions(),
    now: NOW,
  })
    .map(({ kind, nodes }) => `${kind} ${nodes}`.trim())
    .join('; ');
}

const tls = (days: number, hasReloadFailed = false) => ({
  conditions: { tls: { expiresAt: NOW + days * DAY_MS, hasReloadFailed } },
});
const restoring = (backupId: string) => ({
  restore: { id: 1, backupId, phase: 'loading', revision: 0, timeShiftMs: 0 } as const,
});
const PREVIOUS = SUPPORTED_VERSIONS.max - 1;
const oneOldNode = HEALTHY.nodes.map((node) => ({
  ...node,
  versions: { min: PREVIOUS, max: node.id === 2 ? PREVIOUS : SUPPORTED_VERSIONS.max },
}));

it.each<[string, Fault]>([
  ['no-leader 1,2,3', { group: { isLeader: false } }],
  ['replica-quarantined 1', { group: { quarantined: true } }],
  [
    'replica-halted 1',
    { group: { quarantined: true, applyFailure: { shard: 1, index: 2, reason: '' } } },
  ],
  ['index-repaired 1', { indexes: { hasRecentRepair: true } }],
  ['index-unavailable 1,2', { index: { state: 'filling', progress: 0.4, fillingNodes: [2, 1] } }],
  ['', { index: { state: 'ready', progress: 1, fillingNodes: [2] } }],
  ['index-paused 1', { indexes: { isBackfillPaused: true } }],
  ['replica-catching-up 1,2,3', { group: { progress: [] } }],
  ['under-replicated 1,2,3', { metadata: { replicationFactor: 5 } }],
  ['peer-unreachable 1', { conditions: { silentPeers: [2] } }],
  ['shedding-load 1', { conditions: { shedPerSecond: 5 } }],
  ['setting-ignored 1', { conditions: { ignoredSettings: ['future'] } }],
  ['certificate-expiring 1', tls(13)],
  ['tls-reload-failed 1', tls(15, true)],
  ['upgrade-unfinished 2', { metadata: { clusterVersion: PREVIOUS, nodes: oneOldNode } }],
  ['backup-old', { metadata: { lastBackupAt: NOW - 2 * DAY_MS } }],
  ['restore-unfinished', { metadata: restoring('ab') }],
  ['importing', { metadata: restoring('import'), conditions: { restorePollAgeMs: DAY_MS } }],
])('reports %s', (expected, fault) => {
  expect(findings(fault)).toBe(expected);
});

it('reports nothing for a daily backup or a command that has just begun', () => {
  const conditions = { oldestCommand: { id: 1, name: 'eval', ageMs: 200 } };
  expect(findings({ conditions, metadata: { lastBackupAt: NOW - DAY_MS } })).toBe('');
});

it.each([
  ['', {}],
  ['archiver-stopped', { owner: null }],
  ['archiver-stopped', { renewedAt: CLUSTER_NOW - 20_000 }],
  ['archive-damaged', { damage: 'a segment is missing' }],
  ['archive-forked', { isForked: true as const }],
  ['archive-behind', { lastPointAt: NOW - 360_000 }],
  ['', { lastPointAt: NOW - 800_000, intervalMs: 600_000 }],
  ['archive-behind', { lastPointAt: NOW - 900_000, intervalMs: 600_000 }],
  ['archive-behind; backup-old', { lastPointAt: NOW - 2 * DAY_MS }],
  ['archive-behind; backup-old', { lastPointAt: 0 }],
  ['backup-old', { lastPointAt: 0, startedAt: CLUSTER_NOW - 360_000 }],
])('reports %j for an old full backup and an archive with %j', (expected, change) => {
  const lease = { owner: 'a', feed: 'f', renewals: 1, startedAt: 0, renewedAt: CLUSTER_NOW };
  const archive = { ...lease, lastPointAt: NOW - 10_000, ...change };
  const metadata = { archive, lastBackupAt: NOW - 3 * DAY_MS, wallOffsetMs: NOW - CLUSTER_NOW };
  expect(findings({ metadata })).toBe(expected);
});

it('has a row in the runbook for every kind, with its severity', () => {
  const runbook = readFileSync(new URL('../../../docs/guide/runbook.md', import.meta.url), 'utf8');
  const rows = runbook.matchAll(/^\| `([a-z-]+)` \| (critical|warning|info) \|/gm);
  expect(Object.fromEntries([...rows].map((row) => row.slice(1)))).toEqual(FINDING_SEVERITY);
});
