/**
 * Implements `rkv serve`: resolves options from flags, environment and file, and starts the node.
 */

import { readIdentity } from '../cluster/membership/data-dir.js';
import { RkvError } from '../common/errors.js';
import { DESCRIPTORS_PER_PORT } from '../common/listener.js';
import { createLog, type Logger } from '../common/logging/logger.js';
import { openFileLimit } from '../common/platform.js';
import { unknownVariables } from '../config/environment.js';
import { type ChildReport, reportToParent, toErrorReport } from '../config/launcher-ipc.js';
import { type LoadedOptions, loadOptions } from '../config/load.js';
import {
  bootstrapFromYaml,
  joinFromYaml,
  labelsFromYaml,
  parseBootstrap,
  parseJoin,
  parseLabels,
  splitList,
} from '../config/membership.js';
import type { OptionValue } from '../config/option-spec.js';
import { immutableOptions, inheritStoredOptions, type Options } from '../config/options.js';
import { isOptionName, type OptionName } from '../config/specs.js';
import { requireLoopback, validateConstraints } from '../config/validate.js';
import type { YamlNode } from '../config/yaml.js';
import { monitorMemory } from '../memory/gc.js';
import { type NodeId, nodeId } from '../shard/ids.js';
import { FaultInjector, handleLauncherRequests } from './faults.js';
import { runNodeProcess } from './process.js';
import { requireNoFormerStore } from './startup/former-data-dir.js';
import { startWhenPortsFree, waitForListenHosts } from './startup/listen-ports.js';
import { JOIN_TIMEOUT_MS, type JoinOptions, type NodeOptions } from './types.js';

export interface ServeRequest {
  readonly file: string | undefined;
  readonly flags: Partial<Record<OptionName, OptionValue>>;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly bootstrap: string | undefined;
  readonly join: string | undefined;
  readonly ordinal?: number | undefined;
  readonly joinTimeoutMs?: number | undefined;
  /** How long to wait for ports that are in use. Defaults to 0. */
  readonly portTimeoutMs?: number | undefined;
  readonly labels: readonly string[];
  /** Accept disk and clock faults from the launcher, for testing local clusters. */
  readonly injectFaults?: boolean;
  /** Overrides the peers' advertised addresses, as `2=host:port,...`. */
  readonly dialPeers?: string | undefined;
}

/** Twice the time for which Kubernetes caches a missing DNS record. */
const LISTEN_HOST_TIMEOUT_MS = 60_000;

/** Keys of a server config file that are not in the option table. */
const SERVER_FILE_KEYS = ['labels', 'bootstrap', 'join'];

/** Resolves with the exit code of the process; rejects when the node does not start. */
export async function serve(request: ServeRequest): Promise<number> {
  const { nodeOptions, warn } = await resolveServe(request).catch(async (thrown: unknown) => {
    await reportToParent<ChildReport>({ kind: 'failed', ...toErrorReport(thrown) });
    throw thrown;
  });
  const { options } = nodeOptions;
  const log = createLog({
    level: options.logLevel,
    format: options.logFormat,
    // A joining node does not know its assigned ID yet.
    fields: nodeOptions.join?.nodeId === null ? {} : { node: options.nodeId },
  });
  warn(log.logger);
  if (nodeOptions.faults !== undefined) {
    log.logger.warn({}, 'disk and clock fault injection is enabled on this node');
    handleLauncherRequests(nodeOptions.faults, nodeOptions.dialPeers ?? new Map());
  }
  return runNodeProcess(async () => {
    const { requirePatchedLevelDb } = await import('../storage/engine/level-binary.js');
    requirePatchedLevelDb(options);
    await waitForListenHosts(options, LISTEN_HOST_TIMEOUT_MS, log.logger);
    const { startNode } = await import('./node.js');
    const { systemEnvironment } = await import('./environment.js');
    const environment = { ...systemEnvironment, monitorMemory };
    const capped = capConnectionsToFileLimit(options, log.logger);
    const start = () => startNode({ ...nodeOptions, ...capped }, log.logger, environment);
    return startWhenPortsFree(start, options, request.portTimeoutMs ?? 0, log.logger);
  }, log);
}

/** Returns the options, and a function that logs warnings about settings that have no effect. */
export async function resolveServe(request: ServeRequest) {
  const loaded = await loadOptions({
    file: request.file,
    extraKeys: SERVER_FILE_KEYS,
    env: request.env,
    flags: request.flags,
  });
  requireNoFormerStore(loaded.options, loaded.formerDataDir);
  const { ordinal } = request;
  // With an ordinal, the stored identity may yet be retired.
  const recorded = ordinal === undefined ? await readIdentity(loaded.options.dataDir) : null;
  const isExplicit = (name: OptionName): boolean => loaded.origins[name] !== 'default';
  const options =
    recorded === null ? loaded.options : inheritStoredOptions(loaded.options, isExplicit, recorded);
  validateConstraints(options);
  const { bootstrap, seeds, labels } = resolveMembership(request, loaded);
  if (request.injectFaults) requireLoopback(options, '--inject-faults');
  const explicitImmutables = Object.entries(immutableOptions(loaded.options)).filter(
    ([name]) => isOptionName(name) && isExplicit(name),
  );
  const joinThrough = (addresses: readonly string[]): JoinOptions => ({
    addresses,
    timeoutMs: request.joinTimeoutMs ?? JOIN_TIMEOUT_MS,
    nodeId: isExplicit('nodeId') || recorded !== null ? nodeId(options.nodeId) : null,
    immutableOptions: Object.fromEntries(explicitImmutables),
  });
  let nodeOptions: NodeOptions = {
    options,
    origins: loaded.origins,
    bootstrap,
    join: seeds && joinThrough(seeds),
    labels,
    ...(request.injectFaults && { faults: new FaultInjector() }),
    ...(request.dialPeers !== undefined && { dialPeers: parseDialPeers(request.dialPeers) }),
  };
  if (ordinal === undefined) checkBootstrapOptions(nodeOptions);
  else if (bootstrap === null || isExplicit('nodeId') || isExplicit('clusterId'))
    throw new RkvError('USAGE', '--ordinal needs --bootstrap, and no --node-id or --cluster-id');
  else {
    const join = joinThrough([...bootstrap.values(), ...(seeds ?? [])]);
    nodeOptions = { ...nodeOptions, ordinal, join, labels: { ...labels, ordinal: `${ordinal}` } };
  }
  const warn = (logger: Logger): void => {
    if (recorded !== null && bootstrap !== null) {
      const message =
        'the data directory is already initialized, so the bootstrap list does not create a new cluster';
      logger.info({}, message);
    }
    for (const name of unknownVariables(request.env))
      logger.warn({}, `${name} is not a setting of rkv, and has no effect`);
    const clientPassword = ['RKV_PASSWORD', 'RKV_PASSWORD_FILE'].find((name) => request.env[name]);
    if (clientPassword && options.adminPasswordFile === null && !recorded?.hasUsers)
      logger.warn(
        {},
        `${clientPassword} is for clients; a node's password needs --admin-password-file`,
      );
    if (loaded.options.engine === 'memory')
      logger.warn({}, 'log and state are in memory: a restarted node must rejoin as a new member');
  };
  return { nodeOptions, warn };
}

/** Reads the settings that are not in the option table. A flag overrides the environment and file. */
function resolveMembership(request: ServeRequest, { extras }: LoadedOptions) {
  const fromFile = <T>(key: string, parse: (node: YamlNode, path: string) => T): T | null => {
    const node = extras.get(key);
    return node === undefined ? null : parse(node, request.file ?? '');
  };
  const listed = {
    bootstrap: fromFile('bootstrap', bootstrapFromYaml),
    seeds: fromFile('join', joinFromYaml),
  };
  const joinText = request.join ?? request.env.RKV_JOIN;
  const joinSource = request.join === undefined ? 'RKV_JOIN' : '--join';
  const seeds = joinText === undefined ? listed.seeds : parseJoin(joinText, joinSource);
  const bootstrapText = request.bootstrap ?? request.env.RKV_BOOTSTRAP;
  const bootstrapSource = request.bootstrap === undefined ? 'RKV_BOOTSTRAP' : '--bootstrap';
  // A node that joins creates no cluster, so it may blank a list that it shares with the first nodes.
  const isUnset =
    bootstrapText === undefined || (seeds !== null && splitList(bootstrapText).length === 0);
  return {
    bootstrap: isUnset ? listed.bootstrap : parseBootstrap(bootstrapText, bootstrapSource),
    seeds,
    labels: { ...fromFile('labels', labelsFromYaml), ...parseLabels(request.labels) },
  };
}

/** The list is empty for a single-node cluster. */
const parseDialPeers = (peers: string): Map<NodeId, string> =>
  peers === '' ? new Map() : parseBootstrap(peers, '--dial-peers');

function checkBootstrapOptions({ options, bootstrap, join }: NodeOptions): void {
  if (bootstrap !== null && join !== null) {
    throw new RkvError(
      'USAGE',
      'use --bootstrap to create a cluster or --join to join one, not both',
    );
  }
  const ids: readonly number[] | null = bootstrap === null ? null : [...bootstrap.keys()];
  if (ids === null || ids.includes(options.nodeId)) return;
  throw new RkvError(
    'USAGE',
    `node ${options.nodeId} is not in the bootstrap list (${ids.join(', ')}); add it or ` +
      'change --node-id',
  );
}

/**
 * File descriptors for the WAL, store, peers, pending handshakes, Node.js and the Redis ports on
 * IPv4 and IPv6. LevelDB also uses up to a fifth of the limit for table files.
 */
const RESERVED_FILES = 100 + 4 * DESCRIPTORS_PER_PORT;
/** The gRPC, RESP and HTTP servers each have their own connection limit. */
const CLIENT_SERVERS = 3;

/**
 * Keeps client connections from exhausting file descriptors. The WAL and LevelDB open files
 * continually, and LevelDB fails permanently if it cannot.
 *
 * Lowers `maxConnections` to fit the open file limit, with a warning.
 */
export function capConnectionsToFileLimit(
  options: Options,
  logger: Logger,
  openFiles = openFileLimit(),
): Pick<NodeOptions, 'options' | 'connectionCap'> {
  if (openFiles === null) return { options };
  // Connections in a TLS handshake have a limit of their own.
  const limits = CLIENT_SERVERS + (options.tlsCertFile === null ? 0 : 1);
  const maxConnections = Math.max(1, Math.floor((openFiles * 0.75 - RESERVED_FILES) / limits));
  if (maxConnections >= options.maxConnections) return { options, connectionCap: maxConnections };
  logger.warn(
    { openFiles, maxConnections },
    `limiting client connections to ${maxConnections} per server instead of ` +
      `${options.maxConnections}; raise ulimit -n`,
  );
  return { options: { ...options, maxConnections }, connectionCap: maxConnections };
}
