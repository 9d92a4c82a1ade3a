/**
 * cluster.json: what is known of a local cluster while nobody runs it, and who runs it. Written by
 * the supervisor alone, under the lock of the cluster's folder; everybody reads it.
 */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { replaceFile } from '../common/atomic-file.js';
import { RkvError } from '../common/errors.js';
import { isAlive, type ProcessIdentity } from '../common/lockfile.js';
import type { Addresses } from '../common/status.js';
import type { OptionValue } from '../config/option-spec.js';
import type { OptionName } from '../config/specs/index.js';
import { clusterDir, clusterNames } from './home.js';
import { asRead, asWritten } from './places.js';
import type { NodePorts } from './ports.js';

/**
 * What is written. Since 2, folders are named as `asWritten` has them: a build that reads 1 takes
 * them for others, and would found an empty cluster there.
 */
export const RECORD_FORMAT = 2;
const READ_FORMATS = [1, RECORD_FORMAT];

export interface NodeRecord {
  readonly id: number;
  readonly labels: Readonly<Record<string, string>>;
  readonly dataDir: string;
  readonly log: string;
  /** Null until a layout was chosen. */
  readonly ports: NodePorts | null;
  /** As reported by its process when it was last ready. */
  readonly addresses: Addresses | null;
  /** Its process, so that one that outlived everything can be found. */
  readonly process: ProcessIdentity | null;
  /** It came after the cluster was born. */
  readonly joined?: true;
  /** It has not been up yet, or not with its new disk: its directory may be empty. */
  readonly fresh?: true;
}

export interface ClusterRecord {
  readonly format: number;
  readonly name: string;
  readonly clusterId: string;
  readonly createdAt: string;
  /** Options of all nodes that are not at their default; shards, replicas and engine among them. */
  readonly options: Partial<Record<OptionName, OptionValue>>;
  readonly nodes: readonly NodeRecord[];
  /** All nodes were up once: from here on ports and cluster id stay. */
  readonly born: boolean;
  readonly state: 'running' | 'starting' | 'stopped' | 'failed';
  readonly supervisor: ProcessIdentity | null;
  /** Path of the supervisor's socket. */
  readonly control: string | null;
  /** Its present or last run goes through proxies and takes faults. */
  readonly proxied?: boolean;
  /** Files written when ready, removed when stopped. */
  readonly readyFile: string | null;
  /**
   * The folder of the cluster that this is a copy of, if that is there. Found out, not recorded.
   */
  readonly copyOf?: string;
}

const recordPath = (home: string, name: string): string =>
  join(clusterDir(home, name), 'cluster.json');

/** Also one that cannot be understood. */
export const isRecorded = (home: string, name: string): boolean =>
  existsSync(recordPath(home, name));

/** Null when there is none; CONFLICT when it cannot be understood. */
export function readRecord(home: string, name: string): ClusterRecord | null {
  let text: string;
  try {
    text = readFileSync(recordPath(home, name), 'utf8');
  } catch {
    return null;
  }
  let format: unknown;
  try {
    const record = JSON.parse(text) as ClusterRecord;
    format = record.format;
    if (READ_FORMATS.includes(record.format) && Array.isArray(record.nodes)) {
      // a copied folder is the cluster of its own name
      return asRead({ ...record, format: RECORD_FORMAT, name }, clusterDir(home, name));
    }
  } catch {
    // told below
  }
  throw notUnderstood(home, name, typeof format === 'number' && !READ_FORMATS.includes(format));
}

function notUnderstood(home: string, name: string, isOther: boolean): RkvError {
  const giveUp = `to give the data up: rkv cluster down --wipe --name ${name}`;
  const path = recordPath(home, name);
  return isOther
    ? new RkvError('CONFLICT', `${path} is of another version of rkv`, {
        hint: `use that one; ${giveUp}`,
      })
    : new RkvError('CONFLICT', `${path} is damaged; the data directories are as they were`, {
        hint: `restore this file from a backup; ${giveUp}`,
      });
}

/** Null also for one that cannot be understood. */
export function readIfWhole(home: string, name: string): ClusterRecord | null {
  try {
    return readRecord(home, name);
  } catch {
    return null;
  }
}

/** Of all local clusters. One that cannot be understood must not hide the others. */
export function readRecords(home: string): ClusterRecord[] {
  return clusterNames(home).flatMap((name) => readIfWhole(home, name) ?? []);
}

export function writeRecord(home: string, record: ClusterRecord): Promise<void> {
  const written = asWritten(record, clusterDir(home, record.name));
  const text = `${JSON.stringify(written, null, 2)}\n`;
  return replaceFile(recordPath(home, record.name), text);
}

/** The record of a cluster whose supervisor lives, else null. */
export function readLive(home: string, name: string): ClusterRecord | null {
  const record = readRecord(home, name);
  return record !== null && isSupervised(record) ? record : null;
}

export function isSupervised(record: ClusterRecord): boolean {
  return record.supervisor !== null && isAlive(record.supervisor);
}

/** What to say when a command needs a running cluster. */
export function noCluster(name: string): RkvError {
  return new RkvError('NO_CLUSTER', `no local cluster '${name}' is running`, {
    hint: `rkv cluster up --name ${name}`,
  });
}
