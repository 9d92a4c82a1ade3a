/**
 * Opens and locks a data directory and manages its identity: cluster, node, disk, boot count and
 * immutable options. This happens before the WAL and store are opened.
 *
 * node.json is durable before anything is written to wal/ or db/. A directory with data but no
 * node.json is therefore damaged, and is rejected instead of being treated as new.
 */

import { randomUUID } from 'node:crypto';
import {
  access,
  chmod,
  constants,
  mkdir,
  readdir,
  readFile,
  rename,
  rm,
  stat,
} from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { INITIAL_CLUSTER_VERSION } from '../../api/cluster-versions.js';
import { must } from '../../common/assert.js';
import { replaceFile, syncDirectory } from '../../common/atomic-file.js';
import { RkvError } from '../../common/errors.js';
import { acquireLock, lockHolder } from '../../common/lockfile.js';
import type { Logger } from '../../common/logging/logger.js';
import { HAS_FILE_MODES } from '../../common/platform.js';
import { DATA_FOLDERS, findData, isDiskError, withoutPlaceholders } from '../../common/volume.js';
import { restrictToUser } from '../../common/win32.js';
import type { ImmutableOptions } from '../../config/options.js';
import { type NodeId, nodeId } from '../../shard/ids.js';
import { BALLAST_NAME, nodeDiskSpaceFs } from '../../storage/disk-space.js';
import { isDiskFull, systemErrorCode } from '../../storage/wal/log.js';
import {
  decodeIdentity,
  decodeWithCrc,
  encodeIdentity,
  encodeWithCrc,
  type Identity,
  type PeerBoot,
} from './identity-file.js';

export interface DataDirOptions {
  readonly dir: string;
  readonly nodeId: NodeId;
  /** The expected cluster ID, or null to accept the stored one. */
  readonly clusterId: string | null;
  /** The ID for a new directory when `clusterId` is null. Defaults to a random one. */
  readonly freshClusterId?: string;
  readonly immutableOptions: ImmutableOptions;
  /**
   * Set for the memory engine. The log does not survive a restart, so the identity that voted must
   * not either: only the lock is written, and every start gets a new disk ID.
   */
  readonly ephemeral?: boolean;
  /** Gets a new directory's identity from a running cluster. If absent, the node bootstraps. */
  readonly join?: (diskId: string) => Promise<AssignedIdentity>;
  readonly logger?: Logger;
}

export type AssignedIdentity = Required<
  Pick<
    Identity,
    'clusterVersion' | 'clusterId' | 'nodeId' | 'immutableOptions' | 'seeds' | 'former'
  >
>;

/** The fields that only opening the directory sets. */
type FixedField = 'clusterId' | 'nodeId' | 'diskId' | 'bootCount' | 'boots' | 'immutableOptions';

export interface DataDir {
  readonly identity: Identity;
  /** The directory had no identity before this start. */
  readonly fresh: boolean;
  /** Random ID of this start. Distinguishes two boots with the same count. */
  readonly bootId: string;
  /**
   * Persists this boot. Call it before contacting any peer, but after opening the store: the LOCK
   * file cannot detect a process in another container, while the store's lock can.
   *
   * @throws {RkvError} `FULL` if the disk is full.
   */
  persistBoot(changes?: Pick<Identity, 'bootEnds'>): Promise<void>;
  /** The peer's latest known boot. Survives restarts of this node. */
  peerBoot(peer: NodeId): PeerBoot | null;
  /** The last `syncedFrame` that an earlier start recorded, or 0. An intact WAL includes that frame. */
  readonly syncedFrame: number;
  /** Durably records a peer's boot and, unless it is 0, this node's own latest synced WAL frame. */
  recordPeerBoot(peer: NodeId, boot: PeerBoot, syncedFrame?: number): Promise<void>;
  /** Durably changes the identity. Like the peers' boots, changes are written in call order. */
  update(changes: Partial<Omit<Identity, FixedField>>): Promise<void>;
  /** Releases the lock. Call after closing the WAL and the store. */
  release(): Promise<void>;
}

const IDENTITY_FILE = 'node.json';
const PEERS_FILE = 'peers.json';
const PENDING_JOIN_FILE = 'joining.json';
const LOCK_FILE = 'LOCK';
export const CHANGE_BUFFER_FILE = 'change-buffer';
const FILES = [
  IDENTITY_FILE,
  PEERS_FILE,
  PENDING_JOIN_FILE,
  LOCK_FILE,
  BALLAST_NAME,
  CHANGE_BUFFER_FILE,
];
/** A peer can miss this many restarts and still find the boot that it saw last. */
const MAX_BOOT_HISTORY = 64;

/**
 * Locks the data directory, creating it if necessary, and loads or creates its identity.
 *
 * @throws {RkvError} `IN_USE` if another process has it; `WRONG_IDENTITY` for a different cluster,
 *   node, format or immutable option; `CORRUPT` if the identity is unreadable or missing;
 *   `CONFLICT` if it is not a data directory; `FULL` if there is no space even after deleting the
 *   ballast.
 */
export async function openDataDir(request: DataDirOptions): Promise<DataDir> {
  const { dir } = request;
  const isUnlocked = async () => (await lockHolder(join(dir, LOCK_FILE))) === null;
  try {
    return await retryWithReserve(dir, isUnlocked, () => lockAndOpen(request));
  } catch (error) {
    if (error instanceof RkvError || !isDiskError(error)) throw mapDiskFull(error, dir);
    throw new RkvError('STORAGE_FAILED', `cannot open ${dir}: ${error}`, { cause: error });
  }
}

/** Converts an out-of-space error to `FULL` and passes other errors through. */
const mapDiskFull = (error: unknown, dir: string): unknown =>
  isFull(error)
    ? new RkvError('FULL', `no space left to open the data directory ${dir}`, { cause: error })
    : error;

const isFull = (error: unknown): boolean => isDiskFull(systemErrorCode(error));

/** Creates an identity that has no directory, and lasts only as long as the process. */
export async function openMemoryDataDir(options: Omit<DataDirOptions, 'dir'>): Promise<DataDir> {
  const request = { ...options, dir: '', ephemeral: true };
  return opened(
    request,
    await newIdentity(request, randomUUID()),
    true,
    { peerBoots: new Map(), syncedFrame: 0 },
    async () => {},
  );
}

async function lockAndOpen(request: DataDirOptions): Promise<DataDir> {
  const { dir } = request;
  await prepareDirectory(request);
  const result = await acquireLock(join(dir, LOCK_FILE));
  if (result.kind === 'in-use') {
    throw new RkvError(
      'IN_USE',
      `the data directory ${dir} is in use by process ${result.holder.pid}`,
    );
  }
  try {
    const { identity, fresh } = await bootIdentity(request);
    if (!request.ephemeral) await writeStartupReserve(dir);
    const peerBoots = request.ephemeral ? new Map() : await readPeerBoots(dir);
    const syncedFrame = request.ephemeral ? 0 : Number((await readPeersFile(dir)).syncedFrame ?? 0);
    return opened(request, identity, fresh, { peerBoots, syncedFrame }, () =>
      result.lock.release(),
    );
  } catch (error) {
    await result.lock.release();
    throw error;
  }
}

/** Reads the stored identity without locking or changing anything. Null if there is none. */
export async function readIdentity(dir: string): Promise<Identity | null> {
  const bytes = await readIfExists(join(dir, IDENTITY_FILE));
  return bytes === null ? null : decodeIdentity(bytes, join(dir, IDENTITY_FILE));
}

/**
 * Atomically frees the path of a directory that cannot serve again. Returns where it is kept, or
 * null if it was deleted because it never finished its bootstrap, and so has no vote or write.
 */
export async function retireDataDir(dir: string, identity: Identity): Promise<string | null> {
  if ((await lockHolder(join(dir, LOCK_FILE))) !== null)
    throw new RkvError('IN_USE', `the data directory ${dir} is in use`);
  const target = `${resolve(dir)}.removed-${identity.diskId}`;
  await rm(join(dir, BALLAST_NAME), { force: true });
  await rename(dir, target).catch((error: unknown) => {
    throw new RkvError('CONFLICT', `cannot move ${dir} aside: ${systemErrorCode(error)}`, {
      hint: 'with --ordinal, use a data directory below the mount point of its volume',
    });
  });
  await syncDirectory(dirname(target));
  if (identity.bootstrapped) return target;
  await rm(target, { recursive: true });
  return null;
}

/** Creates the directory if needed and makes it private. A rejected directory is not modified. */
async function prepareDirectory({ dir, logger }: DataDirOptions): Promise<void> {
  try {
    await mkdir(dir, { recursive: true, mode: 0o700 });
    await checkIsDataDir(dir);
    // Reject an unsupported format before changing the mode or writing the lock.
    await readIdentity(dir);
    const { mode } = await stat(dir);
    if ((mode & 0o077) === 0 || (await restrictPermissions(dir))) return;
    logger?.warn(
      { dir, mode: (mode & 0o777).toString(8) },
      'the data directory is not private, and its mode cannot be changed',
    );
  } catch (error) {
    if (error instanceof RkvError) throw error;
    const { code, message } = error as NodeJS.ErrnoException;
    const reason = `cannot use ${dir} as data directory: ${code ?? message}`;
    // Supervisors do not restart a node after a conflict.
    throw new RkvError(isDiskError(error) ? 'STORAGE_FAILED' : 'CONFLICT', reason, {
      cause: error,
    });
  }
}

/**
 * Sets mode 0700. Returns false if this user can use the directory but does not own it, as with
 * Kubernetes `fsGroup` volumes.
 */
async function restrictPermissions(dir: string): Promise<boolean> {
  if (!HAS_FILE_MODES) return restrictToUser(dir);
  try {
    await chmod(dir, 0o700);
    return true;
  } catch (error) {
    if (systemErrorCode(error) !== 'EPERM') throw error;
    const { R_OK, W_OK, X_OK } = constants;
    await access(dir, R_OK | W_OK | X_OK).catch(() => {
      throw error;
    });
    return false;
  }
}

/** Keeps a mistyped path, such as a home directory, from becoming a data directory. */
async function checkIsDataDir(dir: string): Promise<void> {
  const names = withoutPlaceholders(await readdir(dir));
  if (names.includes(IDENTITY_FILE)) return;
  const foreign = names.find(
    (name) => !DATA_FOLDERS.includes(name) && !FILES.some((known) => name.startsWith(known)),
  );
  if (foreign === undefined) return;
  throw new RkvError(
    'CONFLICT',
    `${dir} is not an rkv data directory: it contains '${foreign}'; use an empty directory`,
  );
}

async function bootIdentity(
  request: DataDirOptions,
): Promise<{ identity: Identity; fresh: boolean }> {
  const { dir } = request;
  const stored = await readIdentity(dir);
  if (request.ephemeral) {
    if (stored === null) return { identity: await newIdentity(request, randomUUID()), fresh: true };
    throw new RkvError(
      'WRONG_IDENTITY',
      `${dir} holds data of the 'level' engine; use that engine or another directory`,
    );
  }
  if (stored !== null) {
    checkIdentityMatches(stored, request);
    const boots = [randomUUID(), ...stored.boots].slice(0, MAX_BOOT_HISTORY);
    return { identity: { ...stored, bootCount: stored.bootCount + 1, boots }, fresh: false };
  }
  const dataFolder = findData(dir);
  if (dataFolder !== null) {
    throw new RkvError(
      'CORRUPT',
      `${dir} holds data in ${dataFolder}/ but has lost ${IDENTITY_FILE}, so its identity is ` +
        'unknown; replace the node with `rkv node replace`',
    );
  }
  const pendingJoinPath = join(dir, PENDING_JOIN_FILE);
  const diskId =
    request.join === undefined ? randomUUID() : await loadOrCreateDiskId(pendingJoinPath);
  const identity = await newIdentity(request, diskId);
  for (const folder of DATA_FOLDERS)
    await mkdir(join(dir, folder), { recursive: true, mode: 0o700 });
  await replaceFile(join(dir, IDENTITY_FILE), encodeIdentity(identity));
  await syncDirectory(join(dir, '..'));
  await rm(pendingJoinPath, { force: true });
  return { identity, fresh: true };
}

/** Persists the disk ID before a join, so that a retry after a crash gets the same node ID. */
async function loadOrCreateDiskId(path: string): Promise<string> {
  const bytes = await readIfExists(path);
  if (bytes !== null) return String(decodeWithCrc(bytes, path).diskId);
  const diskId = randomUUID();
  await replaceFile(path, encodeWithCrc({ diskId }));
  return diskId;
}

async function newIdentity(request: DataDirOptions, diskId: string): Promise<Identity> {
  const common = { diskId, bootCount: 1, boots: [randomUUID()] };
  // A joining node creates no initial groups. It receives its replicas from the cluster.
  if (request.join !== undefined) {
    return { ...common, ...(await request.join(diskId)), bootstrapped: true };
  }
  return {
    ...common,
    clusterVersion: INITIAL_CLUSTER_VERSION,
    clusterId: request.clusterId ?? request.freshClusterId ?? randomUUID(),
    nodeId: request.nodeId,
    bootstrapped: false,
    immutableOptions: request.immutableOptions,
  };
}

function checkIdentityMatches(stored: Identity, request: DataDirOptions): void {
  const { dir, clusterId, nodeId, immutableOptions } = request;
  const refuse = (owner: string): never => {
    throw new RkvError('WRONG_IDENTITY', `the data directory ${dir} belongs to ${owner}`);
  };
  if (clusterId !== null && clusterId !== stored.clusterId) {
    refuse(`cluster ${stored.clusterId}, not to ${clusterId}`);
  }
  if (nodeId !== stored.nodeId) refuse(`node ${stored.nodeId}, not to node ${nodeId}`);
  if (stored.removed === true) {
    refuse(`node ${nodeId}, which was removed from its cluster; rejoin with an empty directory`);
  }
  for (const name of Object.keys({ ...stored.immutableOptions, ...immutableOptions })) {
    const [created, given] = [stored.immutableOptions[name], immutableOptions[name]];
    if (created !== given) refuse(`a cluster created with ${name} ${created}, not ${given}`);
  }
}

async function readPeersFile(dir: string): Promise<Readonly<Record<string, unknown>>> {
  const path = join(dir, PEERS_FILE);
  const bytes = await readIfExists(path);
  return bytes === null ? { boots: [] } : decodeWithCrc(bytes, path);
}

/** Returns the last boot of each peer that this node has seen. */
export async function readPeerBoots(dir: string): Promise<Map<NodeId, PeerBoot>> {
  const boots = (await readPeersFile(dir)).boots as [number, number, string, string, number?][];
  return new Map(
    boots.map(([id, count, bootId, diskId, frame = 0]) => [
      nodeId(id),
      { count, bootId, diskId, frame },
    ]),
  );
}

function encodePeerBoots(boots: ReadonlyMap<NodeId, PeerBoot>, syncedFrame: number): string {
  const entries = [...boots].map(([id, b]) => [id, b.count, b.bootId, b.diskId, b.frame ?? 0]);
  return encodeWithCrc({ boots: entries, syncedFrame });
}

export function readIfExists(path: string): Promise<Buffer | null> {
  return readFile(path).catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT' || error.code === 'ENOTDIR') return null;
    throw error;
  });
}

function opened(
  { dir, ephemeral }: DataDirOptions,
  identity: Identity,
  fresh: boolean,
  { peerBoots, syncedFrame }: { peerBoots: Map<NodeId, PeerBoot>; syncedFrame: number },
  unlock: () => Promise<void>,
): DataDir {
  /** Serializes file replacements in call order. */
  let writing = Promise.resolve();
  const replace = (name: string, text: () => string): Promise<void> => {
    // A failed write rejects its own promise and must not block later writes.
    if (!ephemeral)
      writing = writing.catch(() => undefined).then(() => replaceFile(join(dir, name), text()));
    return writing;
  };
  let latestFrame = syncedFrame;
  const dataDir = {
    syncedFrame,
    identity,
    fresh,
    bootId: must(identity.boots[0], 'the ID of this boot'),
    async persistBoot(changes = {}) {
      if (fresh) return;
      await dataDir.update(changes).catch((error: unknown) => {
        throw mapDiskFull(error, dir);
      });
    },
    peerBoot: (peer: NodeId) => peerBoots.get(peer) ?? null,
    recordPeerBoot(peer: NodeId, boot: PeerBoot, frame = 0) {
      if (frame > 0) latestFrame = frame;
      if (isDeepStrictEqual(peerBoots.get(peer), boot)) return writing;
      peerBoots.set(peer, boot);
      return replace(PEERS_FILE, () => encodePeerBoots(peerBoots, latestFrame));
    },
    update(changes: Partial<Identity>): Promise<void> {
      dataDir.identity = { ...dataDir.identity, ...changes };
      return replace(IDENTITY_FILE, () => encodeIdentity(dataDir.identity));
    },
    release: () => writing.catch(() => undefined).then(unlock),
  };
  return dataDir;
}

/** Shares the ballast's prefix, so the data directory check accepts it. */
const RESERVE_FILE = `${BALLAST_NAME}.first`;
const RESERVE_BYTES = 256 * 1024;

/** Call after taking the lock. On a full disk, reserves as much as fits. */
export async function writeStartupReserve(dir: string): Promise<void> {
  const file = join(dir, RESERVE_FILE);
  if ((await nodeDiskSpaceFs.fileSize(file)) === RESERVE_BYTES) return;
  await nodeDiskSpaceFs.resize(file, RESERVE_BYTES).catch((error: unknown) => {
    if (!isFull(error)) throw error;
  });
}

/**
 * Lets a node start on a full disk. It must lock its directory before it can reclaim space, but the
 * lock file itself needs a block. A small reserve file is deleted to provide it, and is rewritten
 * before anything else can use the space. If that is not enough, the ballast file is deleted too.
 *
 * Runs `start`. If the disk is full, retries after deleting the reserve, and then the ballast.
 */
export async function retryWithReserve<T>(
  dir: string,
  isUnlocked: () => Promise<boolean>,
  start: () => Promise<T>,
): Promise<T> {
  for (const name of [RESERVE_FILE, BALLAST_NAME]) {
    try {
      return await start();
    } catch (error) {
      if (!isFull(error)) throw error;
      const existing = await stat(join(dir, name)).catch(() => null);
      if (existing !== null && (await isUnlocked())) await rm(join(dir, name), { force: true });
    }
  }
  return start();
}
