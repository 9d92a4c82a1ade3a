/**
 * Opens and locks a data directory and manages its identity: cluster, node, disk, boot count and
 * immutable options. This happens before the WAL and store are opened.
 *
 * node.json is durable before anything is written to wal/ or db/. A directory with data but no
 * node.json is therefore damaged, and is rejected instead of being treated as new.
 */
import { randomUUID } from 'node:crypto';
import { access, chmod, constants, mkdir, readdir, readFile, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { must } from '../../common/assert.js';
import { replaceFile, syncDirectory } from '../../common/atomic-file.js';
import { RkvError } from '../../common/errors.js';
import type { NodeId } from '../../common/ids.js';
import { acquireLock, lockHolder } from '../../common/lockfile.js';
import type { Logger } from '../../common/logging/logger.js';
import { DATA_FOLDERS, findData, withoutSystemEntries } from '../../common/volume.js';
import type { ImmutableOptions } from '../../config/options.js';
import { isNoRoom, systemCodeOf } from '../../storage/wal/errors.js';
import { BALLAST_NAME } from '../../storage/wal/space.js';
import { holdFirstRoom, withRoom } from './first-room.js';
import {
  decodeApplicant,
  decodeIdentity,
  decodePeerBoots,
  encodeApplicant,
  encodeIdentity,
  encodePeerBoots,
  type Identity,
  type PeerBoot,
} from './identity-file.js';
import { FIRST_VERSION } from './versions.js';

export type { Identity } from './identity-file.js';

export interface OpenDataDir {
  readonly dir: string;
  readonly nodeId: NodeId;
  /** The expected cluster ID, or null to accept the stored one. */
  readonly clusterId: string | null;
  /** The ID for a new directory when `clusterId` is null. Defaults to a random one. */
  readonly freshClusterId?: string;
  readonly fingerprint: ImmutableOptions;
  /**
   * Set for the memory engine. The log does not survive a restart, so the identity that voted must
   * not either: only the lock is written, and every start gets a new disk ID.
   */
  readonly ephemeral?: boolean;
  /**
   * Obtains a new directory's identity from a running cluster. If absent, the node bootstraps one.
   */
  readonly admit?: (diskId: string) => Promise<Admitted>;
  readonly logger?: Logger;
}

export type Admitted = Required<
  Pick<Identity, 'format' | 'clusterId' | 'nodeId' | 'hard' | 'seeds' | 'former'>
>;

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
  countBoot(): Promise<void>;
  /** The peer's latest known boot. Survives restarts of this node. */
  peerBoot(peer: NodeId): PeerBoot | null;
  /** Records that peers rejected this boot as a stale copy. */
  markInVain(): Promise<void>;
  /** Durably records a peer's boot. */
  recordPeerBoot(peer: NodeId, boot: PeerBoot): Promise<void>;
  /** Records that the initial groups exist, so later starts do not bootstrap again. */
  markBootstrapped(): Promise<void>;
  /** Records that the data may now use this cluster version, which locks out older builds. */
  markVersion(version: number): Promise<void>;
  /** Records that the cluster has removed this node, so later starts fail. */
  markRemoved(): Promise<void>;
  /** Releases the lock. Call after closing the WAL and the store. */
  release(): Promise<void>;
}

const IDENTITY_FILE = 'node.json';
const PEERS_FILE = 'peers.json';
const APPLICANT_FILE = 'joining.json';
const LOCK_FILE = 'LOCK';
const FILES = [IDENTITY_FILE, PEERS_FILE, APPLICANT_FILE, LOCK_FILE, BALLAST_NAME];
/** A peer can miss this many restarts and still find the boot that it saw last. */
const BOOTS_KEPT = 64;

/**
 * Locks the data directory, creating it if necessary, and loads or creates its identity.
 *
 * @throws {RkvError} `IN_USE` if another process has it; `WRONG_IDENTITY` for a different cluster,
 *   node, format or immutable option; `CORRUPT` if the identity is unreadable or missing;
 *   `CONFLICT` if it is not a data directory; `FULL` if there is no space even after deleting the
 *   ballast.
 */
export async function openDataDir(request: OpenDataDir): Promise<DataDir> {
  const { dir } = request;
  const isOurs = async () => (await lockHolder(join(dir, LOCK_FILE))) === null;
  try {
    return await withRoom(dir, isOurs, () => openWithin(request));
  } catch (error) {
    throw named(error, dir);
  }
}

/** Converts an out-of-space error to `FULL` and passes other errors through. */
const named = (error: unknown, dir: string): unknown =>
  isFull(error)
    ? new RkvError('FULL', `no space left to open the data directory ${dir}`, { cause: error })
    : error;

const isFull = (error: unknown): boolean => isNoRoom(systemCodeOf(error));

async function openWithin(request: OpenDataDir): Promise<DataDir> {
  const { dir } = request;
  await takeDirectory(request);
  const result = await acquireLock(join(dir, LOCK_FILE));
  if (result.kind === 'in-use') {
    throw new RkvError(
      'IN_USE',
      `the data directory ${dir} is in use by process ${result.holder.pid}`,
    );
  }
  try {
    const { identity, fresh } = await bootIdentity(request);
    if (!request.ephemeral) await holdFirstRoom(dir);
    const peerBoots = request.ephemeral ? new Map() : await readPeerBoots(dir);
    const release = () => result.lock.release();
    return new OpenedDataDir(request, { identity, fresh, peerBoots, release });
  } catch (error) {
    await result.lock.release();
    throw error;
  }
}

/** Reads the stored identity without locking or changing anything. Null if there is none. */
export async function readIdentity(dir: string): Promise<Identity | null> {
  const text = await readIfThere(join(dir, IDENTITY_FILE));
  return text === null ? null : decodeIdentity(text, join(dir, IDENTITY_FILE));
}

/** Creates the directory if needed and makes it private. A rejected directory is not modified. */
async function takeDirectory({ dir, logger }: OpenDataDir): Promise<void> {
  try {
    await mkdir(dir, { recursive: true, mode: 0o700 });
    await mustBeDataDir(dir);
    const { mode } = await stat(dir);
    if ((mode & 0o077) === 0 || (await shutOutOthers(dir))) return;
    logger?.warn(
      { dir, mode: (mode & 0o777).toString(8) },
      'the data directory is not private, and its mode cannot be changed',
    );
  } catch (error) {
    if (error instanceof RkvError) throw error;
    const { code, message } = error as NodeJS.ErrnoException;
    throw new RkvError('CONFLICT', `cannot use ${dir} as data directory: ${code ?? message}`);
  }
}

/**
 * Sets mode 0700. Returns false if this user can use the directory but does not own it, as with
 * Kubernetes `fsGroup` volumes.
 */
async function shutOutOthers(dir: string): Promise<boolean> {
  try {
    await chmod(dir, 0o700);
    return true;
  } catch (error) {
    if (systemCodeOf(error) !== 'EPERM') throw error;
    const { R_OK, W_OK, X_OK } = constants;
    await access(dir, R_OK | W_OK | X_OK).catch(() => {
      throw error;
    });
    return false;
  }
}

const namesIn = async (dir: string): Promise<string[]> => withoutSystemEntries(await readdir(dir));

/** Keeps a mistyped path, such as a home directory, from becoming a data directory. */
async function mustBeDataDir(dir: string): Promise<void> {
  const names = await namesIn(dir);
  if (names.includes(IDENTITY_FILE)) return;
  const foreign = names.find(
    (name) => !DATA_FOLDERS.includes(name) && !FILES.some((ours) => name.startsWith(ours)),
  );
  if (foreign === undefined) return;
  throw new RkvError(
    'CONFLICT',
    `${dir} is not an rkv data directory: it contains '${foreign}'; use an empty directory`,
  );
}

async function bootIdentity(request: OpenDataDir): Promise<{ identity: Identity; fresh: boolean }> {
  const { dir } = request;
  const old = await readIdentity(dir);
  if (request.ephemeral) {
    if (old === null) return { identity: await newIdentity(request, randomUUID()), fresh: true };
    throw new RkvError(
      'WRONG_IDENTITY',
      `${dir} holds data of the 'level' engine; use that engine or another directory`,
    );
  }
  if (old !== null) {
    mustMatch(old, request);
    const { inVain, ...before } = old;
    if (inVain === true && old.boots.length > 0) return { identity: before, fresh: false };
    const boots = [randomUUID(), ...old.boots].slice(0, BOOTS_KEPT);
    return { identity: { ...before, bootCount: old.bootCount + 1, boots }, fresh: false };
  }
  mustHoldNoData(dir);
  const applicant = join(dir, APPLICANT_FILE);
  const diskId = request.admit === undefined ? randomUUID() : await applicantDisk(applicant);
  const identity = await newIdentity(request, diskId);
  for (const folder of DATA_FOLDERS)
    await mkdir(join(dir, folder), { recursive: true, mode: 0o700 });
  await replaceFile(join(dir, IDENTITY_FILE), encodeIdentity(identity));
  await syncDirectory(join(dir, '..'));
  await rm(applicant, { force: true });
  return { identity, fresh: true };
}

/** Reuses the disk ID of an interrupted join, or persists a new one before it is sent. */
async function applicantDisk(path: string): Promise<string> {
  const text = await readIfThere(path);
  if (text !== null) return decodeApplicant(text, path);
  const diskId = randomUUID();
  await replaceFile(path, encodeApplicant(diskId));
  return diskId;
}

async function newIdentity(request: OpenDataDir, diskId: string): Promise<Identity> {
  const common = { diskId, bootCount: 1, boots: [randomUUID()] };
  // A joining node creates no initial groups. It receives its replicas from the cluster.
  if (request.admit !== undefined) {
    return { ...common, ...(await request.admit(diskId)), bootstrapped: true };
  }
  return {
    ...common,
    format: FIRST_VERSION,
    clusterId: request.clusterId ?? request.freshClusterId ?? randomUUID(),
    nodeId: request.nodeId,
    bootstrapped: false,
    hard: request.fingerprint,
  };
}

function mustHoldNoData(dir: string): void {
  const folder = findData(dir);
  if (folder === null) return;
  throw new RkvError(
    'CORRUPT',
    `${dir} holds data in ${folder}/ but has lost ${IDENTITY_FILE}, so its identity is ` +
      'unknown; replace the node with `rkv node replace`',
  );
}

function mustMatch(old: Identity, request: OpenDataDir): void {
  const { dir, clusterId, nodeId, fingerprint } = request;
  const refuse = (what: string): never => {
    throw new RkvError('WRONG_IDENTITY', `the data directory ${dir} belongs to ${what}`);
  };
  if (clusterId !== null && clusterId !== old.clusterId) {
    refuse(`cluster ${old.clusterId}, not to ${clusterId}`);
  }
  if (nodeId !== old.nodeId) refuse(`node ${old.nodeId}, not to node ${nodeId}`);
  if (old.removed === true) {
    refuse(`node ${nodeId}, which was removed from its cluster; rejoin with an empty directory`);
  }
  for (const name of new Set([...Object.keys(old.hard), ...Object.keys(fingerprint)])) {
    if (old.hard[name] === fingerprint[name]) continue;
    refuse(`a cluster created with ${name} ${old.hard[name]}, not ${fingerprint[name]}`);
  }
}

async function readPeerBoots(dir: string): Promise<Map<NodeId, PeerBoot>> {
  const path = join(dir, PEERS_FILE);
  const text = await readIfThere(path);
  return text === null ? new Map() : decodePeerBoots(text, path);
}

function readIfThere(path: string): Promise<string | null> {
  return readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT' || error.code === 'ENOTDIR') return null;
    throw error;
  });
}

interface Opened {
  readonly identity: Identity;
  readonly fresh: boolean;
  readonly peerBoots: Map<NodeId, PeerBoot>;
  readonly release: () => Promise<void>;
}

class OpenedDataDir implements DataDir {
  identity: Identity;
  readonly fresh: boolean;
  readonly bootId: string;
  readonly release: () => Promise<void>;
  readonly #request: OpenDataDir;
  readonly #peerBoots: Map<NodeId, PeerBoot>;
  /** Serializes file replacements in call order. */
  #writing: Promise<void> = Promise.resolve();

  constructor(request: OpenDataDir, opened: Opened) {
    this.#request = request;
    this.identity = opened.identity;
    this.fresh = opened.fresh;
    this.bootId = must(opened.identity.boots[0], 'the ID of this boot');
    this.release = () => this.#writing.catch(() => undefined).then(opened.release);
    this.#peerBoots = opened.peerBoots;
  }

  async countBoot(): Promise<void> {
    if (this.fresh) return;
    await this.#change({}).catch((error: unknown) => {
      throw named(error, this.#request.dir);
    });
  }

  markInVain(): Promise<void> {
    return this.#change({ inVain: true });
  }

  peerBoot(peer: NodeId): PeerBoot | null {
    return this.#peerBoots.get(peer) ?? null;
  }

  recordPeerBoot(peer: NodeId, boot: PeerBoot): Promise<void> {
    const known = this.#peerBoots.get(peer);
    if (known?.count === boot.count && known.bootId === boot.bootId) return this.#writing;
    this.#peerBoots.set(peer, boot);
    return this.#replace(PEERS_FILE, () => encodePeerBoots(this.#peerBoots));
  }

  markBootstrapped(): Promise<void> {
    return this.#change({ bootstrapped: true });
  }

  markVersion(version: number): Promise<void> {
    return this.#change({ format: version });
  }

  markRemoved(): Promise<void> {
    return this.#change({ removed: true });
  }

  #change(changes: Partial<Identity>): Promise<void> {
    this.identity = { ...this.identity, ...changes };
    return this.#replace(IDENTITY_FILE, () => encodeIdentity(this.identity));
  }

  #replace(name: string, text: () => string): Promise<void> {
    if (this.#request.ephemeral) return Promise.resolve();
    // A failed write rejects its own promise and must not block later writes.
    this.#writing = this.#writing
      .catch(() => undefined)
      .then(() => replaceFile(join(this.#request.dir, name), text()));
    return this.#writing;
  }
}
