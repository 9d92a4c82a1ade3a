/** Findings about procedures that an operator has begun and must finish: restores, imports, upgrades, maintenance and pauses. */

import { IMPORT_BACKUP_ID } from '../../api/backup.js';
import { SUPPORTED_VERSIONS } from '../../api/cluster-versions.js';
import type { Finding, NodeStatus } from '../../api/status.js';
import { RELEASE } from '../../config/release.js';
import { findNode, mayVote } from '../metadata/cluster-metadata.js';
import {
  awaitsPeerCredentials,
  nodesWithoutSharedCredential,
} from '../metadata/peer-credentials.js';
import {
  aboutNodes,
  conditionsOf,
  type Observations,
  seconds,
  stoppedBalancer,
  subject,
} from './observations.js';
import { findDependentGroup } from './stop-safety.js';

/** An importer asks for the state of its import every second. */
const IMPORTER_SILENCE_MS = 10_000;
/** Without writes, only the source's ping moves the checkpoint, by default every 10 s. */
const IMPORT_LAG_MS = 60_000;

type ClusterFinding = Omit<Finding, 'nodes'>;

export const procedureFindings = (observed: Observations): Finding[] => [
  ...unfinishedUpgrade(observed),
  ...unauthenticatedPeers(observed),
  ...observed.status.nodes.flatMap((node) => unsafeToStop(node, observed)),
  ...observed.status.nodes.flatMap(cordonedNode),
  ...pinsOutsideZone(observed),
  ...shardsOutsideZone(observed),
  ...[...restores(observed), ...suspendedFeatures(observed)].map((finding) => ({
    ...finding,
    nodes: [],
  })),
];

function* restores(observed: Observations): Iterable<ClusterFinding> {
  const { restoring } = observed.status.cluster;
  if (restoring === IMPORT_BACKUP_ID) yield importFinding(observed);
  else if (restoring !== undefined)
    yield {
      kind: 'restore-unfinished',
      summary: `Keys are unavailable until backup ${restoring} is fully restored.`,
      remedy:
        'If the restore has stopped, run it again. `rkv backup abort-restore` gives up, and deletes its keys.',
    };
  else if ([...observed.reports.values()].some(({ conditions }) => conditions?.hasOnlineRestore))
    yield {
      kind: 'partly-restored',
      summary:
        'An online restore is unfinished, so keys may be missing. Backups and exports are refused.',
      remedy:
        'If the restore has stopped, run it again with the same backup and flags. `rkv backup abort-restore` gives up, and keeps its keys.',
    };
}

function importFinding({ status, metadata, reports, now }: Observations): ClusterFinding {
  const conditions = [...reports.values()].map((report) => report.conditions);
  const appliedUntil = Math.max(0, ...conditions.map((it) => it.importAppliedUntil));
  const lagMs = now - appliedUntil;
  const silenceMs = Math.min(lagMs, ...conditions.map((it) => it.restorePollAgeMs));
  // During an outage, a running importer is silent too.
  const isServing = [status.meta, ...status.shards].every(({ leader }) => leader !== null);
  if (isServing && silenceMs >= IMPORTER_SILENCE_MS)
    return {
      kind: 'importer-stopped',
      summary: `No importer has been active for ${seconds(silenceMs)}. The cluster is read-only, and gets no writes from Redis.`,
      remedy:
        metadata.restore?.phase === 'aborting'
          ? 'An abort was interrupted. Run the same `rkv migrate abort` again.'
          : 'Run `rkv migrate follow --from URL` again with the same flags. `rkv migrate abort --from URL` gives up, and deletes the imported keys.',
    };
  if (appliedUntil > 0 && lagMs >= IMPORT_LAG_MS)
    return {
      kind: 'import-behind',
      summary: `The cluster is read-only, and ${seconds(lagMs)} behind the Redis server that it follows.`,
      remedy:
        "The importer's output says whether it is catching up or cannot reach Redis. If Redis is lost for good, run `rkv migrate cutover --from URL --without-source`.",
    };
  return {
    kind: 'importing',
    summary: 'The cluster is read-only while it follows a Redis server.',
    remedy:
      'End the import with `rkv migrate cutover --from URL`, or discard it with `rkv migrate abort --from URL`.',
  };
}

function unfinishedUpgrade(observed: Observations): Finding[] {
  const { cluster, nodes } = observed.status;
  if (cluster.version >= SUPPORTED_VERSIONS.max) return [];
  const holding = nodes.filter((node) => conditionsOf(node, observed).holdsVersion);
  const outdated = nodes.filter(
    (node) =>
      !holding.includes(node) &&
      (findNode(observed.metadata, node.id)?.versions.max ?? 0) < SUPPORTED_VERSIONS.max,
  );
  const effect = `the cluster at version ${cluster.version}, so the features of version ${SUPPORTED_VERSIONS.max} are off`;
  return [
    ...aboutNodes(outdated, {
      kind: 'upgrade-unfinished',
      summary: `${subject(outdated, 'keeps', 'keep')} ${effect}.`,
      remedy: 'Restart each with the new release, and run `rkv health --wait 5m` in between.',
    }),
    ...aboutNodes(holding, {
      kind: 'version-held',
      summary: `${subject(holding, 'holds', 'hold')} ${effect}.`,
      remedy:
        'Once you no longer need to roll back, restart each without `--hold-cluster-version`.',
    }),
  ];
}

/** Leaves out nodes of older builds, which register no credential even if they have a certificate. */
function unauthenticatedPeers({ metadata, status }: Observations): Finding[] {
  if (!awaitsPeerCredentials(metadata)) return [];
  const lacking = nodesWithoutSharedCredential(metadata).filter((node) => node.release === RELEASE);
  const nodes = status.nodes.filter(({ id }) => lacking.some((node) => node.id === id));
  return aboutNodes(nodes, {
    kind: 'peers-unauthenticated',
    summary: `${subject(nodes, 'has', 'have')} neither TLS nor a peer secret that all nodes share. Members do not authenticate each other, and the cluster stays at version ${status.cluster.version}.`,
    remedy:
      'Restart each with the same `--peer-secret-file` as the other nodes. If there is none yet, create it with `openssl rand -hex 32`. Remove a node that is gone for good with `rkv node remove`.',
  });
}

/** A node that was safe to stop when it was cordoned may be needed again after another one fails. */
function unsafeToStop({ id, cordoned }: NodeStatus, observed: Observations): Finding[] {
  if (!cordoned) return [];
  const isReachable = observed.reports.has(id);
  const blocker = findDependentGroup({ ...observed, node: id, isReachable });
  if (blocker === null) return [];
  const summary = `Node ${id} is cordoned, but not safe to stop: ${blocker.reason}.`;
  const remedy = `Keep it running, and repair or uncordon the other voters. Stop it only once \`rkv node cordon ${id}\` succeeds again.`;
  return [{ kind: 'unsafe-to-stop', nodes: [id], summary, remedy }];
}

function cordonedNode({ id, cordoned, state }: NodeStatus): Finding[] {
  if (!cordoned) return [];
  const summary =
    state === 'down'
      ? `Node ${id} is cordoned and down. Its replicas are not replaced, and their shards do not split.`
      : `Node ${id} is cordoned. It avoids leading, gets no new replicas, and is not replaced if it fails.`;
  const remedy = `When its maintenance is over, run \`rkv node uncordon ${id}\`.`;
  return [{ kind: 'node-cordoned', nodes: [id], summary, remedy }];
}

/** Omits shards without a voter in the zone, because unpinning them would change nothing. */
function pinsOutsideZone({ status, metadata, options: { leaderZone } }: Observations): Finding[] {
  const isInZone = (id: number): boolean => findNode(metadata, id)?.labels.zone === leaderZone;
  const shards = status.shards.filter(
    ({ pinnedTo, members }) =>
      pinnedTo !== undefined &&
      !isInZone(pinnedTo) &&
      members.some(({ node, role }) => role === 'voter' && isInZone(node)),
  );
  const nodes = status.nodes.filter(({ id }) => shards.some(({ pinnedTo }) => pinnedTo === id));
  const names = shards.map(({ id }) => id).join(', ');
  const isOne = shards.length === 1;
  return aboutNodes(nodes, {
    kind: 'pinned-outside-zone',
    summary: `${isOne ? `The leader of shard ${names} is` : `The leaders of shards ${names} are`} pinned outside the leader zone, ${leaderZone}.`,
    remedy: isOne ? `Run \`rkv shard unpin ${names}\`.` : 'Run `rkv shard unpin ID` for each.',
  });
}

/** The balancer moves leaders into the leader zone, but not replicas. */
function shardsOutsideZone({ status, metadata, options: { leaderZone } }: Observations): Finding[] {
  // A node's labels are unknown until it has registered its disk.
  const mayBeInZone = (id: number): boolean => {
    const node = findNode(metadata, id);
    return node?.diskId === null || node?.labels.zone === leaderZone;
  };
  const shards = status.shards
    .filter(
      ({ members }) => !members.some(({ node, role }) => role === 'voter' && mayBeInZone(node)),
    )
    .map(({ id }) => id);
  if (leaderZone === null || shards.length === 0) return [];
  const target = metadata.nodes.find(
    (node) => node.labels.zone === leaderZone && node.lifecycle === 'serving' && mayVote(node),
  );
  const names = shards.join(', ');
  const summary = `${shards.length === 1 ? `Shard ${names} has` : `Shards ${names} have`} no voter in the leader zone, ${leaderZone}, and cannot be led from there.`;
  const step =
    target === undefined
      ? `Add a voting node with the label zone=${leaderZone}`
      : `Run \`rkv shard move ID --from NODE --to ${target.id}\``;
  const remedy = `${step}, or choose another zone with \`rkv config set leaderZone ZONE\`.`;
  return [{ kind: 'no-voter-in-zone', nodes: [], summary, remedy }];
}

function* suspendedFeatures(observed: Observations): Iterable<ClusterFinding> {
  const { metadata } = observed;
  const remedy = stoppedBalancer(observed);
  if (remedy !== null)
    yield {
      kind: metadata.balancing ? 'balancer-off' : 'balancer-paused',
      summary: 'Shards are not split or moved, and the replicas of a failed node are not replaced.',
      remedy,
    };
}
