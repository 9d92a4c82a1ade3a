/** The MEMORY subcommands: stored size per key and process memory use. */
import { commandCode } from '../../../common/commands/table.js';
import type { Command } from '../../../common/request.js';
import { admin, container } from './admin.js';
import { unexpected } from './answers.js';
import { LOOK } from './key-positions.js';
import type { LocalCall } from './local-call.js';
import { NOT_AN_INTEGER, optionWord, SYNTAX_ERROR, safeInteger } from './parse.js';
import type { Args, ContainerRow, DataRow, ProperReply, ReplyOut } from './row.js';

const OBJECT = commandCode('object');
/** Position of the stored size in the reply of the internal `object` command. */
const STORED_AT = 3;

function memoryStats({ door, out }: LocalCall): void {
  const { rss, heapUsed, external, arrayBuffers } = process.memoryUsage();
  const { shards } = door.node.own();
  const keys = shards.reduce((sum, shard) => sum + shard.keys.reduce((a, b) => a + b, 0), 0);
  const fields: readonly (readonly [string, number])[] = [
    ['total.allocated', heapUsed + external],
    ['rss', rss],
    ['array.buffers', arrayBuffers],
    ['keys.count', keys],
    ['dataset.bytes', shards.reduce((sum, shard) => sum + shard.bytes, 0)],
    [
      'clients.normal',
      door.clients.all().reduce((sum, { control }) => sum + control.unread + control.unsent, 0),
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
    if (optionWord(args[i]) !== 'SAMPLES' || samples === undefined) return SYNTAX_ERROR;
    const count = safeInteger(samples);
    if (count === null) return NOT_AN_INTEGER;
    if (count < 0) return SYNTAX_ERROR;
  }
  return { code: OBJECT, database, args: args.slice(0, 1) };
}

function answerUsage(reply: ProperReply, out: ReplyOut): void {
  if (reply.kind === 'null') {
    out.null();
    return;
  }
  const stored = reply.kind === 'list' ? reply.items[STORED_AT] : undefined;
  if (stored?.kind !== 'integer') unexpected(reply);
  out.integer(stored.value);
}

const USAGE: DataRow = {
  kind: 'data',
  group: 'server',
  name: 'usage',
  usage: '<key> [SAMPLES <count>]',
  arity: -3,
  flags: ['readonly'],
  keys: { ...LOOK, first: 2, last: 2 },
  acl: ['@read', '@slow'],
  since: '4.0.0',
  complexity: 'O(1)',
  summary: 'Returns the stored size of a key per replica, in bytes.',
  differs: 'Reports the uncompressed size on disk, excluding caches. SAMPLES is ignored.',
  translate: translateUsage,
  answer: answerUsage,
};

export const MEMORY_DOOR_ROWS: readonly ContainerRow[] = [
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
