/**
 * Paginated scans over `k` keys and the fields of hash `j`, which are never deleted. Anything
 * present when a scan starts must appear on some page, despite splits, merges, moves and leader
 * changes between pages.
 */

import type { Reply } from '../../../src/api/reply.js';
import type { Command } from '../../../src/api/request.js';
import { encodePosition } from '../../../src/kv/handler/scan-cursor.js';
import {
  buildCommand,
  type Operation,
  read,
  replyAt,
  replyItems,
  replyValue,
  toText,
  write,
} from './operation.js';
import type { Mix, OperationGenerator, Workload } from './workload.js';

const PERMANENT_KEYS = 24;
const HASH = 'j';
/** HSCAN returns up to 512 fields in one page. So many are costly, so most seeds never write them. */
const MANY_FIELDS = Array.from({ length: 520 }, (_, i) => `f${i}`);
const MANY_FIELDS_ONE_IN = 40;

interface Page {
  /** Keys, or fields as `hash/field`. */
  readonly names: readonly string[];
  /** Null on the last page. */
  readonly next: string | null;
}

interface Scan {
  readonly name: string;
  /** Prefix of the names that the scan must return. */
  readonly family: string;
  readonly command: (cursor: string | null) => Command;
  readonly nameOf: (item: Reply) => string;
}

/** Writes several at once, so that a few commands fill multiple pages. */
const randomNames = (workload: Workload, family: string): string[] => [
  ...new Set(Array.from({ length: 8 }, () => `${family}${workload.below(PERMANENT_KEYS)}`)),
];

const writeKeys: OperationGenerator = (workload) => {
  const keys = randomNames(workload, 'k');
  const pairs = keys.flatMap((key) => [key, workload.uniqueValue()]);
  return permanentWrite(workload, keys, 'mset of permanent keys', buildCommand('mset', pairs));
};

const writeFields: OperationGenerator = (workload) => {
  const fields =
    workload.below(MANY_FIELDS_ONE_IN) === 0 ? MANY_FIELDS : randomNames(workload, 'f');
  const command = buildCommand('hset', [
    HASH,
    ...fields.flatMap((field) => [field, workload.uniqueValue()]),
  ]);
  const names = fields.map((field) => `${HASH}/${field}`);
  return permanentWrite(workload, names, 'hset of permanent fields', command);
};

const permanentWrite = (
  workload: Workload,
  names: string[],
  label: string,
  command: Command,
): Operation =>
  write(label, command, {
    onReply: () => {
      for (const name of names) workload.permanentKeys.add(name);
      return null;
    },
  });

function startScan(workload: Workload, scan: Scan): Operation {
  const missing = new Set(
    [...workload.permanentKeys].filter((name) => name.startsWith(scan.family)),
  );
  const readPage = (cursor: string | null): Operation =>
    read(scan.name, scan.command(cursor), {
      onReply: (reply) => {
        const page = parsePage(reply, scan.nameOf);
        for (const name of page.names) {
          missing.delete(name);
          if (name.startsWith(scan.family)) workload.permanentKeys.add(name);
        }
        if (page.next === null) return cursor === null ? null : `${scan.name}: to the end`;
        workload.setFollowUp(() => readPage(page.next));
        return null;
      },
      checkAtomic: (reply) =>
        parsePage(reply, scan.nameOf).next === null && missing.size > 0
          ? `the scan missed ${[...missing].join(', ')}`
          : null,
    });
  return readPage(null);
}

function parsePage(reply: Reply, nameOf: (item: Reply) => string): Page {
  const cursor = replyValue(replyAt(reply, 0)) ?? '0';
  return {
    names: (replyItems(replyAt(reply, 1)) ?? []).map(nameOf),
    next: cursor === '0' ? null : cursor,
  };
}

const ORDERED_SCAN: Scan = {
  name: 'scan by pages',
  family: 'k',
  command: (cursor) =>
    buildCommand('rkv.scan', [
      'k',
      'l',
      'LIMIT',
      '7',
      ...(cursor === null ? [] : ['CURSOR', cursor]),
    ]),
  nameOf: (item) => `${replyValue(replyAt(item, 0))}`,
};

/** Bucket by bucket, like Redis SCAN. */
const BUCKET_SCAN: Scan = {
  name: 'walk',
  family: 'k',
  command: (cursor) =>
    buildCommand('rkv.walk', [
      cursor ?? toText(encodePosition({ bucket: 0, after: null })),
      'LIMIT',
      '20',
    ]),
  nameOf: (item) => `${replyValue(item)}`,
};

const FIELD_SCAN: Scan = {
  name: 'hscan by pages',
  family: `${HASH}/`,
  command: (cursor) => buildCommand('hscan', [HASH, cursor ?? '0', 'COUNT', '150', 'NOVALUES']),
  nameOf: (item) => `${HASH}/${replyValue(item)}`,
};

const SCAN_MIX: Mix = [
  [20, writeKeys],
  [40, writeFields],
  [62, (workload) => startScan(workload, ORDERED_SCAN)],
  [78, (workload) => startScan(workload, BUCKET_SCAN)],
  [100, (workload) => startScan(workload, FIELD_SCAN)],
];

export const scans: OperationGenerator = (workload) => workload.sample(SCAN_MIX);
