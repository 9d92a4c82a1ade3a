import { doubleReply, type Reply } from '../../api/reply.js';
import { clientBytes, writeInfo } from '../admin/info.js';
import type { LocalCall } from '../registry.js';
import { dataSubcommands } from './data.js';
import { fieldsReply } from './replies.js';
import { container, localCommands, NODE_LOCAL_NOTE } from './spec-builders.js';

export const INFO_SPECS = localCommands('server', {
  'info [<section> ...]': {
    flags: ['loading', 'stale'],
    since: '1.0.0',
    summary: 'Returns information and statistics about this node.',
    differs:
      'Describes this node only, but on the standard port the keyspace section counts all reachable shards (followers lag ' +
      'by about 100 ms), and avg_ttl is always 0. Keyspace hits and misses count GET and MGET only. ' +
      'Beyond 1 MiB of watches (about 7,000 keys), total_watched_keys counts a key once for each client.',
    handle: writeInfo,
  },
});

function memoryStats({ context }: LocalCall): Reply {
  const { used, peak, rss } = context.stats.memory();
  const { shards } = context.node.localStats();
  const keys = shards.reduce((sum, shard) => sum + shard.keys.reduce((a, b) => a + b, 0), 0);
  const bytes = shards.reduce((sum, shard) => sum + shard.bytes, 0);
  return fieldsReply({
    'peak.allocated': peak,
    'total.allocated': used,
    'clients.normal': clientBytes(context),
    'keys.count': keys,
    'keys.bytes-per-key': Math.floor(bytes / Math.max(1, keys)),
    'dataset.bytes': bytes,
    'fragmentation.bytes': rss - used,
    'peak.percentage': doubleReply((100 * used) / peak),
    fragmentation: doubleReply(rss / used),
  });
}

export const MEMORY = container({
  name: 'memory',
  group: 'server',
  since: '4.0.0',
  summary: 'A container for memory diagnostics commands.',
  defaults: { complexity: 'O(N) with N connections', differs: NODE_LOCAL_NOTE },
  table: {
    doctor: {
      summary: 'Summarizes memory use.',
      handle({ out }) {
        const mib = Math.round(process.memoryUsage().rss / 1024 / 1024);
        out.verbatim(`This node uses ${mib} MiB of memory. Keys are never evicted.\n`);
      },
    },
    stats: { summary: 'Returns memory statistics.', handle: memoryStats },
  },
  specs: dataSubcommands('memory'),
});
