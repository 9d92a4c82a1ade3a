/**
 * Paginated scans over `k` keys and the fields of hash `j`, which are never deleted. Anything
 * present when a scan starts must appear on some page, despite splits, merges, moves and leader
 * changes between pages.
 */
import { encodePosition } from '../../../src/common/commands/scan-cursor.js';
import type { Reply } from '../../../src/common/reply.js';
import type { Command } from '../../../src/common/request.js';
import type { Draft, Load } from './load.js';
import type { Mix } from './mixes.js';
import { commandOf, contentOf, countOf, type Operation, read, textOf, write } from './operation.js';

const KEPT = 24;
const HASH = 'j';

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
  readonly pageOf: (reply: Reply) => Page | null;
}

/** Writes several at once, so that a few commands fill multiple pages. */
const some = (load: Load, family: string): string[] => [
  ...new Set(Array.from({ length: 8 }, () => `${family}${load.below(KEPT)}`)),
];

const keep: Draft = (load) => {
  const keys = some(load, 'k');
  const pairs = keys.flatMap((key) => [key, load.name()]);
  return kept(load, keys, 'mset of permanent keys', commandOf('mset', pairs));
};

const keepFields: Draft = (load) => {
  const fields = some(load, 'f');
  const command = commandOf('hset', [HASH, ...fields.flatMap((field) => [field, load.name()])]);
  const names = fields.map((field) => `${HASH}/${field}`);
  return kept(load, names, 'hset of permanent fields', command);
};

const kept = (load: Load, names: string[], what: string, command: Command): Operation =>
  write(what, command, {
    learn: () => {
      for (const name of names) load.kept.add(name);
      return null;
    },
  });

function begin(load: Load, scan: Scan): Operation {
  const missing = new Set([...load.kept].filter((name) => name.startsWith(scan.family)));
  const from = (cursor: string | null): Operation =>
    read(scan.name, scan.command(cursor), {
      learn: (reply) => {
        const page = scan.pageOf(reply);
        if (page === null) return null;
        for (const name of page.names) {
          missing.delete(name);
          if (name.startsWith(scan.family)) load.kept.add(name);
        }
        if (page.next === null) return cursor === null ? null : `${scan.name}: to the end`;
        load.plan(() => from(page.next));
        return null;
      },
      torn: (reply) =>
        scan.pageOf(reply)?.next === null && missing.size > 0
          ? `the scan missed ${[...missing].join(', ')}`
          : null,
    });
  return from(null);
}

const keysOf = (reply: Reply): Page | null =>
  reply.kind === 'page'
    ? {
        names: reply.items.map(({ key }) => textOf(key)),
        next: reply.next === null ? null : textOf(reply.next),
      }
    : null;

const IN_ORDER: Scan = {
  name: 'scan by pages',
  family: 'k',
  command: (cursor) =>
    commandOf('scan', ['k', 'l', 'LIMIT', '7', ...(cursor === null ? [] : ['CURSOR', cursor])]),
  pageOf: keysOf,
};

/** Bucket by bucket, like Redis SCAN. */
const BY_BUCKETS: Scan = {
  name: 'walk',
  family: 'k',
  command: (cursor) =>
    commandOf('walk', [
      cursor ?? textOf(encodePosition({ bucket: 0, after: null })),
      'LIMIT',
      '20',
    ]),
  pageOf: keysOf,
};

const OF_FIELDS: Scan = {
  name: 'hscan by pages',
  family: `${HASH}/`,
  command: (cursor) =>
    commandOf('hscan', [HASH, 'COUNT', '7', 'CURSOR', cursor ?? '0', 'NOVALUES']),
  pageOf: (reply) => {
    if (reply.kind !== 'list') return null;
    const [cursor, ...fields] = reply.items;
    const next = countOf(cursor);
    const names = fields.map((field) => `${HASH}/${contentOf(field)}`);
    return { names, next: next === 0 || next === null ? null : String(next) };
  },
};

const MIX_OF_SCANS: Mix = [
  [20, keep],
  [40, keepFields],
  [62, (load) => begin(load, IN_ORDER)],
  [78, (load) => begin(load, BY_BUCKETS)],
  [100, (load) => begin(load, OF_FIELDS)],
];

export const scans: Draft = (load) => load.from(MIX_OF_SCANS);
