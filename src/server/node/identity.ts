/**
 * Who a data directory is: cluster, node, disk, boot count, hard options, and the lock that keeps a
 * second process out. Opened before anything else of a node; the log and the store lie inside.
 *
 * node.json is durable before wal/ or db/ hold their first byte, so a directory with data but
 * without it has lost it, and is refused instead of being taken for a new one.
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
  /** Null: whatever the directory says. */
  readonly clusterId: string | null;
  /** The id a fresh directory gets when `clusterId` is null; default: a random one. */
  readonly freshClusterId?: string;
  readonly fingerprint: ImmutableOptions;
  /**
   * The memory engine: log and state do not outlive the process, so neither may the identity under
   * which this node has voted. Nothing but the lock is written; each start is another disk.
   */
  readonly ephemeral?: boolean;
  /** Asks a running cluster for the identity of a fresh directory; default: it founds one. */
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
  /** Random, of this process's start: tells two boots apart that carry the same count. */
  readonly bootId: string;
  /**
   * Writes this boot down, before any peer hears of it. Not earlier than the store is open: another
   * process may have the directory, which LOCK does not show when it runs in another container.
   * Rejects with FULL.
   */
  countBoot(): Promise<void>;
  /** The last boot seen of a peer, also by earlier starts of this node. */
  peerBoot(peer: NodeId): PeerBoot | null;
  /** Peers take this boot for that of an old copy. */
  markInVain(): Promise<void>;
  /** Remembers a peer's boot, durably. */
  recordPeerBoot(peer: NodeId, boot: PeerBoot): Promise<void>;
  /** The groups of a new cluster exist in the log: `--bootstrap` is not looked at again. */
  markBootstrapped(): Promise<void>;
  /**
   * The data may be of this version of the cluster from now on: builds that do not speak it refuse
   * the directory.
   */
  markVersion(version: number): Promise<void>;
  /** The cluster has removed this node: no later start may take part again. */
  markRemoved(): Promise<void>;
  /** Lets another process in. After log and store are closed. */
  release(): Promise<void>;
}

const IDENTITY_FILE = 'node.json';
const PEERS_FILE = 'peers.json';
const APPLICANT_FILE = 'joining.json';
const LOCK_FILE = 'LOCK';
const FILES = [IDENTITY_FILE, PEERS_FILE, APPLICANT_FILE, LOCK_FILE, BALLAST_NAME];
/** So many starts may pass while a peer is away, and it still finds the one that it saw last. */
const BOOTS_KEPT = 64;

/**
 * Rejects with IN_USE (another process has it), WRONG_IDENTITY (another cluster, node, format or
 * hard option), CORRUPT (identity unreadable or lost), CONFLICT (no data directory at all), FULL
 * (no space even without the ballast, which is what such a start works with).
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

/** A full disk by its code, everything else as it is. */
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

/** The identity as it stands, without opening: what a directory was born with. Null: none yet. */
export async function readIdentity(dir: string): Promise<Identity | null> {
  const text = await readIfThere(join(dir, IDENTITY_FILE));
  return text === null ? null : decodeIdentity(text, join(dir, IDENTITY_FILE));
}

/** Makes it if it is not there, and private; one that is refused stays as it is. */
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
 * False: only its owner may do that, but this user can work in it. So are volumes that Kubernetes
 * gives to a group (fsGroup).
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

/** A typing error must not turn somebody's home directory into a data directory. */
async function mustBeDataDir(dir: string): Promise<void> {
  const names = await namesIn(dir);
  if (names.includes(IDENTITY_FILE)) return;
  const foreign = names.find(
    (name) => !DATA_FOLDERS.includes(name) && !FILES.some((ours) => name.startsWith(ours)),
  );
  if (foreign === undefined) return;
  throw new RkvError('CONFLICT', `${dir} is no data directory of rkv: it holds '${foreign}'`);
}

async function bootIdentity(request: OpenDataDir): Promise<{ identity: Identity; fresh: boolean }> {
  const { dir } = request;
  const old = await readIdentity(dir);
  if (request.ephemeral) {
    if (old === null) return { identity: await newIdentity(request, randomUUID()), fresh: true };
    throw new RkvError(
      'WRONG_IDENTITY',
      `${dir} holds data of the engine 'level'; the memory engine would not see it`,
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

/** The disk an earlier start has asked with, or a new one, durable before anybody is asked. */
async function applicantDisk(path: string): Promise<string> {
  const text = await readIfThere(path);
  if (text !== null) return decodeApplicant(text, path);
  const diskId = randomUUID();
  await replaceFile(path, encodeApplicant(diskId));
  return diskId;
}

async function newIdentity(request: OpenDataDir, diskId: string): Promise<Identity> {
  const common = { diskId, bootCount: 1, boots: [randomUUID()] };
  // Who joins has no first groups to make: they come from the others.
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
    `${dir} holds data in ${folder}/ but has lost ${IDENTITY_FILE}: it cannot say whose they are`,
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
    refuse(`node ${nodeId}, which was removed from its cluster; a new directory may join it`);
  }
  for (const name of new Set([...Object.keys(old.hard), ...Object.keys(fingerprint)])) {
    if (old.hard[name] === fingerprint[name]) continue;
    refuse(`a cluster born with ${name} ${old.hard[name]}, not ${fingerprint[name]}`);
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
  /** One replacement of a file at a time, in the order of the calls. */
  #writing: Promise<void> = Promise.resolve();

  constructor(request: OpenDataDir, opened: Opened) {
    this.#request = request;
    this.identity = opened.identity;
    this.fresh = opened.fresh;
    this.bootId = must(opened.identity.boots[0], 'the id of this boot');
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
    // a failed write is told to its caller; a later one may still succeed
    this.#writing = this.#writing
      .catch(() => undefined)
      .then(() => replaceFile(join(this.#request.dir, name), text()));
    return this.#writing;
  }
}
