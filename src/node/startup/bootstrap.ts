/**
 * Bootstraps a new cluster on this node. The node creates its initial groups once it is connected
 * to all other bootstrap nodes; until then it does not vote, lead or serve.
 *
 * A majority is not enough. A node whose directory was deleted looks new, and a majority of such
 * nodes could bootstrap again while another still holds acknowledged writes. That node remembers
 * the original disk IDs and rejects different ones. All connections must be up at the same time,
 * because a node that disconnects may return with a different disk.
 */

import { readIdentity, retireDataDir } from '../../cluster/membership/data-dir.js';
import {
  bootstrapClusterId,
  createInitialGroups,
} from '../../cluster/membership/initial-groups.js';
import { must } from '../../common/assert.js';
import { type PeriodicTask, repeat } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import type { Logger } from '../../common/logging/logger.js';
import { inheritStoredOptions } from '../../config/options.js';
import { type NodeId, nodeId } from '../../shard/ids.js';
import { maxClusterVersion, type NodeContext } from '../context.js';
import type { Environment } from '../environment.js';
import { Joiner } from '../membership/joiner.js';
import type { PeerLink } from '../membership/peer-link.js';
import type { NodeOptions } from '../types.js';
import { planCluster } from './bootstrap-plan.js';
import type { LocalState } from './local-state.js';

/** Nodes that are started together normally connect within this time. */
const WAIT_LOG_DELAY_MS = 2_000;
const CLUSTER_POLL_MS = 2_000;

/** Rejects if another bootstrap node knows this node with a different disk. */
export async function bootstrapCluster(
  context: NodeContext,
  { storage, meta }: LocalState,
  link: PeerLink,
): Promise<void> {
  const { self, dataDir, failure } = context;
  await waitForBootstrapNodes(context, link);
  const version = Math.min(maxClusterVersion(context), ...link.maxVersions.values());
  meta.bootstrapVersion = version;
  const { groups, metadata } = planCluster(context);
  meta.adopt(metadata);
  await failure.race(createInitialGroups(self, groups, meta, storage.log, storage.state));
  // Files are written in order, so the peers' disk IDs are durable once this resolves.
  await dataDir.update({ bootstrapped: true, bootstrapVersion: version, clusterVersion: version });
}

async function waitForBootstrapNodes(context: NodeContext, link: PeerLink): Promise<void> {
  const { nodeOptions, self, clock, logger, failure } = context;
  const { bootstrap, dialPeers } = nodeOptions;
  const others = new Map<NodeId, string>();
  for (const [id, address] of bootstrap ?? []) {
    if (id !== self) others.set(id, dialPeers?.get(id) ?? address);
  }
  if (others.size === 0) return;
  const missing = () => [...others].filter(([id]) => !link.connected.has(id));
  const allConnected = new Promise<void>((resolve) => {
    link.onPeerConnected = () => {
      if (missing().length === 0) resolve();
    };
  });
  link.transport.setPeers(others);
  const timer = clock.after(WAIT_LOG_DELAY_MS, () => {
    const waitingFor = Object.fromEntries(missing());
    logger.info(
      { waitingFor },
      'waiting for the other bootstrap nodes before creating the cluster',
    );
  });
  const poller = nodeOptions.ordinal === undefined ? null : failIfClusterExists(context);
  await failure.race(allConnected).finally(() => {
    timer.cancel();
    poller?.stop();
  });
}

/** Detects a cluster that was unreachable when this node chose to bootstrap. */
function failIfClusterExists({ clock, joiner, dataDir, failure }: NodeContext): PeriodicTask {
  const poll = async (task: PeriodicTask): Promise<number> => {
    if ((await joiner.fetchDiskStatus(dataDir.identity)) === 'unknown' && !task.isStopped)
      failure.report(new RkvError('NOT_READY', 'the cluster already exists; restart to join it'));
    return CLUSTER_POLL_MS;
  };
  return repeat(clock, poll, CLUSTER_POLL_MS);
}

/**
 * Implements `rkv serve --ordinal`, which chooses between restarting, joining and bootstrapping.
 * Returns the options for this start. A directory that can never serve again is moved away first.
 *
 * Safety does not depend on reaching a member. A node that wrongly chooses to bootstrap waits
 * forever, because that needs the consent of every listed node.
 *
 * @throws {RkvError} `WRONG_IDENTITY` if the directory has data that the cluster does not know.
 * @see docs/internals/sharding.md#ordinals
 */
export async function resolveOrdinal(
  requested: NodeOptions,
  environment: Environment,
  logger: Logger,
): Promise<NodeOptions> {
  const { options } = requested;
  const { dataDir, clusterName, shards, replicas } = options;
  const ordinal = nodeId(must(requested.ordinal, 'the ordinal'));
  const list = must(requested.bootstrap, 'the bootstrap list');
  const join = must(requested.join, 'the join options');
  // Nodes that would create different initial groups must not connect.
  const clusterId = bootstrapClusterId(JSON.stringify([clusterName, shards, replicas]), list);
  const founding = { ...requested, options: { ...options, nodeId: ordinal, clusterId } };
  const identity = await readIdentity(dataDir);
  const status = await new Joiner(requested, environment, logger).fetchDiskStatus(identity);
  const isRemoved = identity?.removed === true || status === 'removed';

  if (identity?.bootstrapped && !isRemoved) {
    if (status === 'unknown') {
      const message = `${dataDir} is not the disk of ordinal ${ordinal} in cluster '${clusterName}'`;
      throw new RkvError('WRONG_IDENTITY', message, {
        hint: 'it was replaced, or is left from an earlier cluster; start with an empty directory',
      });
    }
    return {
      ...requested,
      options: inheritStoredOptions(options, (name) => name in join.immutableOptions, identity),
      bootstrap: null,
    };
  }
  // Other nodes may have finished the bootstrap, and count on this disk.
  if (identity?.clusterId === clusterId && !isRemoved && status !== 'unknown') return founding;
  if (identity !== null) {
    const keptAt = await retireDataDir(dataDir, identity);
    if (keptAt !== null) logger.warn({ keptAt }, 'moved the directory of a removed node aside');
  }
  return status === null && list.has(ordinal) ? founding : { ...requested, bootstrap: null };
}
