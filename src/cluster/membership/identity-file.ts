/** A node's identity, and the checksummed JSON format of the files that store it. */

import { SUPPORTED_VERSIONS } from '../../api/cluster-versions.js';
import { crc32 } from '../../common/checksum.js';
import { RkvError } from '../../common/errors.js';
import type { ImmutableOptions } from '../../config/options.js';
import { type GroupId, groupId, type NodeId, nodeId, type ReplicaId } from '../../shard/ids.js';

export interface Identity {
  /** The highest cluster version that the data may use. Older builds refuse to start. */
  readonly clusterVersion: number;
  readonly clusterId: string;
  readonly nodeId: NodeId;
  /** Random ID of this directory. A node that returns with a different one has lost its data. */
  readonly diskId: string;
  /** Number of starts from this directory, including the current one. */
  readonly bootCount: number;
  /** IDs of the latest boots, newest first, by which peers detect a stale copy of the directory. */
  readonly boots: readonly string[];
  /** By boot ID, the last WAL frame that the next start found, or 0 if peers must not compare it. */
  readonly bootEnds?: Readonly<Record<string, number>>;
  /** The initial groups exist, so later starts do not bootstrap again. */
  readonly bootstrapped: boolean;
  /**
   * The highest version that all bootstrap nodes offered in their handshakes. The node uses it without
   * waiting for the metadata, and refuses peers that do not support it.
   */
  readonly bootstrapVersion?: number;
  /** The options that were fixed when the cluster was created. */
  readonly immutableOptions: ImmutableOptions;
  /** For a node that joined: the peer addresses at that time, used until it has the metadata. */
  readonly seeds?: readonly string[];
  /**
   * Per group, the highest replica ID that this node could have had on an earlier disk. Replicas up
   * to that ID are never recreated here.
   */
  readonly former?: readonly (readonly [group: number, replica: number])[];
  /** The last known addresses of the other nodes, for when the store cannot provide them. */
  readonly peerAddresses?: readonly string[];
  /** Store corruption that ended the last run. The next start tries to rebuild the store. */
  readonly storeDamage?: string | undefined;
  /** Whether that start may open the store if the rebuild is not approved. */
  readonly mayOpenStore?: boolean | undefined;
  /** The plan, as JSON, that `rkv recover apply` has not finished. The node must not start. */
  readonly recoveryPlan?: string | undefined;
  /** Keeps a restarted node from serving anonymous clients before it has replayed the users. */
  readonly hasUsers?: true;
  /** Keeps a restarted node from trusting unauthenticated peers before it has the metadata. */
  readonly requiresPeerAuth?: true;
  /** The node has run with a certificate or a peer secret, so its cluster can get users while it is down. */
  readonly hadPeerCredential?: true;
  /** The credentials that all members had when this node last knew. If it has one, it starts by requiring it. */
  readonly sharedPeerCredentials?: readonly string[];
  /** Set once the cluster has permanently removed this node. */
  readonly removed?: true;
  /** The node must not start until `rkv recover apply` has given it new replica IDs. */
  readonly fenced?: NodeFence | undefined;
}

/** Why a node has fenced itself. See `fenceNode`. */
export interface NodeFence {
  readonly reason: string;
  /** The group whose leader contradicted this node's committed entries. Absent for an old copy. */
  readonly conflictGroup?: GroupId;
}

/** A peer's latest boot. The ID distinguishes it from a copied directory with the same count. */
export interface PeerBoot {
  /** 0 if only the disk is known. */
  readonly count: number;
  readonly bootId: string;
  /** Boots are counted per disk. */
  readonly diskId: string;
  /** The latest WAL frame that the peer reported as synced during this boot. */
  readonly frame?: number;
}

/** Format of the data directory. Any other is refused. */
const FORMAT = 10;

type Fields = Readonly<Record<string, unknown>>;

/** Every file has a CRC, because a corrupted disk ID or boot count would change the node's identity. */
export function encodeWithCrc(contents: object): string {
  const fields = { format: FORMAT, ...contents };
  const crc = crc32(Buffer.from(JSON.stringify(fields)));
  return `${JSON.stringify({ ...fields, crc }, null, 2)}\n`;
}

export function decodeWithCrc(bytes: Buffer, path: string): Fields {
  let parsed: unknown;
  try {
    parsed = JSON.parse(bytes.toString());
  } catch {
    throw new RkvError('CORRUPT', `${path} is corrupt: it is not valid JSON`);
  }
  if (typeof parsed !== 'object' || parsed === null || Array.isArray(parsed)) {
    throw new RkvError('CORRUPT', `${path} is corrupt: it is not a JSON object`);
  }
  const { crc, ...fields } = parsed as Record<string, unknown>;
  if (crc !== crc32(Buffer.from(JSON.stringify(fields)))) {
    const detail = fields.format === FORMAT ? '' : `; it ${describeFormat(fields.format)}`;
    throw new RkvError('CORRUPT', `${path} is corrupt: checksum mismatch${detail}`);
  }
  if (fields.format !== FORMAT)
    throw unsupported(`${path} ${describeFormat(fields.format)}`, Number(fields.format) > FORMAT);
  return fields;
}

function unsupported(message: string, isNewer: boolean): RkvError {
  const hint = isNewer
    ? 'start the newer rkv that wrote this data directory; to go back, restore a backup from before the upgrade'
    : "start the older rkv that wrote this directory and run 'rkv backup create', then run 'rkv backup restore' on a new cluster with empty data directories";
  return new RkvError('WRONG_IDENTITY', message, { hint });
}

const describeFormat = (format: unknown): string =>
  `has data format ${String(format)}, but this rkv only reads format ${FORMAT}`;

function checkClusterVersion(fields: Fields, path: string): void {
  const { min, max } = SUPPORTED_VERSIONS;
  const { clusterVersion: version } = fields;
  const found = `${path} belongs to a cluster at version ${version}`;
  // `rkv/runtime` has no cluster versions, so the number in its directories means nothing. Only it stores `members`.
  const isRuntime = (fields.immutableOptions as Fields | undefined)?.members !== undefined;
  // The release candidates of 1.0.0 wrote the versions below the minimum.
  if (typeof version !== 'number' || (version < min && !isRuntime))
    throw unsupported(`${found}, but this rkv supports versions from ${min}`, false);
  if (version > max)
    throw unsupported(`${found}, but this rkv supports versions up to ${max}`, true);
}

export const encodeIdentity = (identity: Identity): string => encodeWithCrc(identity);

/**
 * @throws {RkvError} `CORRUPT`, or `WRONG_IDENTITY` for an unsupported format or cluster version.
 */
export function decodeIdentity(bytes: Buffer, path: string): Identity {
  const { format: _, ...fields } = decodeWithCrc(bytes, path);
  checkClusterVersion(fields, path);
  const { clusterId, diskId, bootCount, boots, bootstrapped, immutableOptions } = fields;
  const isComplete =
    typeof clusterId === 'string' &&
    typeof diskId === 'string' &&
    typeof bootCount === 'number' &&
    Array.isArray(boots) &&
    typeof bootstrapped === 'boolean' &&
    typeof immutableOptions === 'object' &&
    immutableOptions !== null;
  if (!isComplete) throw new RkvError('CORRUPT', `${path} is corrupt: a required field is missing`);
  // The checksum shows that the optional fields are as `encodeIdentity` wrote them.
  return { ...(fields as unknown as Identity), nodeId: nodeId(fields.nodeId as number) };
}

/** Per group, the highest replica ID that this node could have had on an earlier disk. */
export const formerReplicasByGroup = (identity: Identity): ReadonlyMap<GroupId, ReplicaId> =>
  new Map(
    (identity.former ?? []).map(([group, replica]) => [groupId(group), replica as ReplicaId]),
  );
