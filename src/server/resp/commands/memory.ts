/** The MEMORY subcommands: stored size per key and process memory use. */
import { commandCode } from '../../../common/commands/table.js';
import type { Command } from '../../../common/request.js';
import type { ContainerSpec, LocalCall } from '../registry.js';
import { admin, container } from './admin.js';
import { READ_METADATA } from './key-positions.js';
import { NOT_AN_INTEGER, optionToken, SYNTAX_ERROR, safeInteger } from './parse.js';
import { unexpected } from './replies.js';
import type { Args, DataSpec, ReplyOut, SuccessReply } from './spec.js';

const OBJECT = commandCode('object');
/** Position of the stored size in the reply of the internal `object` command. */
const STORED_BYTES_INDEX = 3;

function memoryStats({ context, out }: LocalCall): void {
  const { rss, heapUsed, external, arrayBuffers } = process.memoryUsage();
  const { shards } = context.node.localStats();
  const keys = shards.reduce((sum, shard) => sum + shard.keys.reduce((a, b) => a + b, 0), 0);
  const fields: readonly (readonly [string, number])[] = [
    ['total.allocated', heapUsed + external],
    ['rss', rss],
    ['array.buffers', arrayBuffers],
    ['keys.count', keys],
    ['dataset.bytes', shards.reduce((sum, shard) => sum + shard.bytes, 0)],
    [
      'clients.normal',
      context.clients
        .all()
        .reduce((sum, { control }) => sum + control.unreadBytes + control.unsentBytes, 0),
    ],
  ];
  out.map(fields.length);
  for (const [name, value] of fields) {
    out.text(name);
    out.integer(value);
  }
}

/** SAMPLES is validated but ignored, since the key metadata has the exact size. */
function translateUsage(args: Args, database: number): Command | string {
  for (let i = 1; i < args.length; i += 2) {
    const samples = args[i + 1];
    if (optionToken(args[i]) !== 'SAMPLES' || samples === undefined) return SYNTAX_ERROR;
    const count = safeInteger(samples);
    if (count === null) return NOT_AN_INTEGER;
    if (count < 0) return SYNTAX_ERROR;
  }
  return { code: OBJECT, database, args: args.slice(0, 1) };
}

function writeUsage(reply: SuccessReply, out: ReplyOut): void {
  if (reply.kind === 'null') {
    out.null();
    return;
  }
  const stored = reply.kind === 'list' ? reply.items[STORED_BYTES_INDEX] : undefined;
  if (stored?.kind !== 'integer') unexpected(reply);
  out.integer(stored.value);
}

const USAGE: DataSpec = {
  kind: 'data',
  group: 'server',
  name: 'usage',
  usage: '<key> [SAMPLES <count>]',
  arity: -3,
  flags: ['readonly'],
  keys: { ...READ_METADATA, first: 2, last: 2 },
  acl: ['@read', '@slow'],
  since: '4.0.0',
  complexity: 'O(1)',
  summary: 'Returns the stored size of a key per replica, in bytes.',
  differs: 'Reports the uncompressed size on disk, excluding caches. SAMPLES is ignored.',
  translate: translateUsage,
  writeReply: writeUsage,
};

export const MEMORY_SPECS: readonly ContainerSpec[] = [
  container({
    name: 'memory',
    since: '4.0.0',
    helpSince: '4.0.0',
    summary: 'A container for memory diagnostics commands.',
    subcommands: [
      admin({
        name: 'doctor',
        arity: 2,
        since: '4.0.0',
        summary: 'Summarizes memory use.',
        handle: ({ out }) => {
          const mib = Math.round(process.memoryUsage().rss / 1024 / 1024);
          const text = `This node uses ${mib} MiB of memory. Keys are never evicted.\n`;
          out.verbatim('txt', Buffer.from(text));
        },
      }),
      admin({
        name: 'stats',
        arity: 2,
        since: '4.0.0',
        summary: 'Returns memory statistics.',
        handle: memoryStats,
      }),
      USAGE,
    ],
  }),
];
