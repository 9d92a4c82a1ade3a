/**
 * node.json and peers.json: bytes to identity and back. Each carries a CRC over its own fields,
 * since a rotten disk id or boot count would make a node another one.
 */
import { crc32 } from '../../common/checksum.js';
import { RkvError } from '../../common/errors.js';
import { type NodeId, nodeId } from '../../common/ids.js';
import type { ImmutableOptions } from '../../config/options.js';
import { FIRST_VERSION, SPOKEN } from './versions.js';

/** Of the files beside node.json. */
const FORMAT = 1;

export interface Identity {
  /**
   * The version of the cluster that the data may be of. Builds that do not speak it know by this
   * number that they must not open them.
   */
  readonly format: number;
  readonly clusterId: string;
  readonly nodeId: NodeId;
  /** Random, of this directory: a node that comes back with another one has lost its data. */
  readonly diskId: string;
  /** Starts of this directory, this one included. */
  readonly bootCount: number;
  /** Ids of the last of them, newest first: what tells this directory from an old copy of it. */
  readonly boots: readonly string[];
  readonly bootstrapped: boolean;
  /** The hard options the directory was born with. */
  readonly hard: ImmutableOptions;
  /** Of a node that joined: peer doors of the others then. It has nothing else to find them by. */
  readonly seeds?: readonly string[];
  /**
   * The newest replica of each group that this node may have had on an earlier disk: no message
   * makes it, or one before it, here again.
   */
  readonly former?: FormerReplicas;
  /** The cluster has removed this node for good. */
  readonly removed?: true;
  /**
   * Peers took the last start for that of an old copy. The next one goes on with its boot: so many
   * new ones could come in vain that what the copy lacks is further back than anybody asks for.
   */
  readonly inVain?: true;
}

export type FormerReplicas = readonly (readonly [group: number, replica: number])[];

type Fields = Readonly<Record<string, unknown>>;

function seal(fields: Fields): string {
  const crc = crc32(Buffer.from(JSON.stringify(fields)));
  return `${JSON.stringify({ ...fields, crc }, null, 2)}\n`;
}

function unseal(text: string, path: string): Fields {
  let parsed: unknown;
  try {
    parsed = JSON.parse(text);
  } catch {
    throw new RkvError('CORRUPT', `${path} is not what rkv wrote: no JSON`);
  }
  if (typeof parsed !== 'object' || parsed === null || Array.isArray(parsed)) {
    throw new RkvError('CORRUPT', `${path} is not what rkv wrote: no object`);
  }
  const { crc, ...fields } = parsed as Record<string, unknown>;
  if (crc !== crc32(Buffer.from(JSON.stringify(fields)))) {
    throw new RkvError('CORRUPT', `${path} is not what rkv wrote: its checksum does not fit`);
  }
  return fields;
}

function mustKnowFormat(format: unknown, path: string): void {
  if (format === FORMAT) return;
  throw new RkvError(
    'WRONG_IDENTITY',
    `${path} has format ${String(format)}; this version of rkv knows ${FORMAT}`,
  );
}

function mustSpeak(version: unknown, path: string): number {
  const isSpoken = typeof version === 'number' && version >= FIRST_VERSION;
  if (isSpoken && version <= SPOKEN.max) return version;
  throw new RkvError(
    'WRONG_IDENTITY',
    `${path}: the data are of a cluster at version ${String(version)}, ` +
      `this rkv speaks versions up to ${SPOKEN.max}`,
    { hint: 'start the newer rkv that has written them' },
  );
}

export const encodeIdentity = (identity: Identity): string => seal({ ...identity });

/** Throws CORRUPT, or WRONG_IDENTITY for data that only a newer build reads. */
export function decodeIdentity(text: string, path: string): Identity {
  const fields = unseal(text, path);
  const format = mustSpeak(fields.format, path);
  const { clusterId, diskId, bootCount, bootstrapped, hard, seeds, former } = fields;
  const { boots, removed, inVain } = fields;
  const whole =
    typeof clusterId === 'string' &&
    typeof diskId === 'string' &&
    typeof bootCount === 'number' &&
    typeof bootstrapped === 'boolean' &&
    typeof hard === 'object' &&
    hard !== null;
  if (!whole) throw new RkvError('CORRUPT', `${path} lacks a field`);
  return {
    format,
    clusterId,
    nodeId: nodeId(fields.nodeId as number),
    diskId,
    bootCount,
    // Earlier builds wrote none.
    boots: Array.isArray(boots) ? boots.map(String) : [],
    bootstrapped,
    hard: hard as ImmutableOptions,
    ...(Array.isArray(seeds) ? { seeds: seeds.map(String) } : {}),
    ...(Array.isArray(former) ? { former: former as FormerReplicas } : {}),
    ...(removed === true ? { removed } : {}),
    ...(inVain === true ? { inVain } : {}),
  };
}

/** A disk that asks to join keeps its name until it is a node's, so that it is let in only once. */
export const encodeApplicant = (diskId: string): string => seal({ format: FORMAT, diskId });

export function decodeApplicant(text: string, path: string): string {
  const fields = unseal(text, path);
  mustKnowFormat(fields.format, path);
  return String(fields.diskId);
}

/** The last boot of a peer: its count, and the id that tells one process from a copy's. */
export interface PeerBoot {
  readonly count: number;
  readonly bootId: string;
  /** Boots are counted by disk. */
  readonly diskId: string;
}

export function encodePeerBoots(boots: ReadonlyMap<NodeId, PeerBoot>): string {
  const rows = [...boots].map(([id, { count, bootId, diskId }]) => [id, count, bootId, diskId]);
  return seal({ format: FORMAT, boots: rows });
}

export function decodePeerBoots(text: string, path: string): Map<NodeId, PeerBoot> {
  const fields = unseal(text, path);
  mustKnowFormat(fields.format, path);
  const boots = fields.boots as readonly (readonly [number, number, string, string])[];
  return new Map(
    boots.map(([id, count, bootId, diskId]) => [nodeId(id), { count, bootId, diskId }]),
  );
}
