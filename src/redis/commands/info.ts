/** The commands that inspect and tune a node: INFO, CONFIG, MEMORY, SLOWLOG and LATENCY. */

import { glob } from '../../api/glob.js';
import { bulk, doubleReply, mapReply, OK, type Reply, toPairs } from '../../api/reply.js';
import { toByteKey } from '../../common/bytes.js';
import { parseInteger } from '../../common/decimal.js';
import { arg, optionToken } from '../../kv/commands/args.js';
import { SYNTAX_ERROR } from '../../kv/handler/errors.js';
import { SECRET_NAME } from '../../server/auth/audit-target.js';
import { clientBytes, timedCommands, writeInfo } from '../info.js';
import type { LocalCall } from '../registry.js';
import { dataSubcommands } from './data.js';
import { failure, fieldsReply, MAX_NAMES, TOO_MANY_NAMES, text } from './replies.js';
import { container, localCommands, NODE_LOCAL_NOTE } from './spec-builders.js';

const MAX_PATTERNS_BYTES = 64 * 1024;

function configGet({ args, context }: LocalCall): Reply {
  if (args.length > MAX_NAMES) return TOO_MANY_NAMES;
  if (args.reduce((bytes, { length }) => bytes + length, 0) > MAX_PATTERNS_BYTES)
    return failure(`ERR the patterns exceed ${MAX_PATTERNS_BYTES} bytes in total`);
  const patterns = args.map((pattern) => glob(pattern, true));
  const found = context.settings.find((name) => patterns.some((matches) => matches(name)));
  const items = found.flatMap(([name, value]) => {
    // Clients look a setting up under the spelling that they asked for.
    const index = patterns.findIndex((matches) => matches(name));
    const asked = toByteKey(arg(args, index));
    return [text(asked.toLowerCase() === name ? asked : name), text(value)];
  });
  return mapReply(items);
}

async function configSet({ args, client, context }: LocalCall): Promise<Reply> {
  if (args.length % 2 !== 0) return SYNTAX_ERROR.reply;
  const errorMessage = await context.settings.set(client.caller.user, toPairs(args.map(toByteKey)));
  return errorMessage === null ? OK : failure(errorMessage);
}

export const CONFIG = container({
  name: 'config',
  group: 'server',
  since: '2.0.0',
  helpSince: '5.0.0',
  summary: 'A container for configuration commands.',
  defaults: { flags: ['admin', 'noscript', 'loading', 'stale'], differs: NODE_LOCAL_NOTE },
  table: {
    'get <pattern> [<pattern> ...]': {
      complexity: 'O(N) with N settings',
      summary: 'Returns settings by name or pattern.',
      differs: `${NODE_LOCAL_NOTE} At most ${MAX_NAMES} patterns.`,
      handle: configGet,
    },
    'set <setting> <value> [<setting> <value> ...]': {
      complexity: 'O(N) with N settings',
      summary: 'Changes settings.',
      differs:
        'Changes [cluster settings](../guide/settings.md), which are durable and apply to all nodes. Encoding thresholds such as ' +
        '`hash-max-listpack-entries` are stored but have no effect.',
      // Includes settings that rkv lacks, such as `masterauth`, which tools still try to set.
      secrets: (args) =>
        args.flatMap((arg, i) => (SECRET_NAME.test(optionToken(arg)) ? [i + 1] : [])),
      isBarrier: true,
      handle: configSet,
    },
    resetstat: {
      summary: 'Resets the INFO counters.',
      handle({ context }) {
        context.stats.reset(context.clock.monotonic(), context.node.localStats().expiredKeys);
        context.aclLog.counts.clear();
        context.clients.accepted = 0;
        context.clients.rejected = 0;
        context.registry.resetStats();
        return OK;
      },
    },
    rewrite: {
      since: '2.8.0',
      summary: 'Always fails: rkv has no Redis configuration file.',
      differs: 'Always fails. `CONFIG SET` is already durable.',
      handle: () => failure('ERR The server is running without a config file'),
    },
  },
});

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

/** The only LATENCY event that rkv reports. */
const COMMAND_EVENT = 'command';

function slowlogGet({ args, context }: LocalCall): Reply {
  const requested = args.length === 0 ? 10n : parseInteger(arg(args, 0));
  if (requested === null || requested < -1n)
    return failure('ERR count should be greater than or equal to -1');
  const { entries } = context.slowlog;
  const found = requested === -1n ? entries : entries.slice(0, Number(requested));
  return found.map(({ id, wallMs, microseconds, tokens, address, name }) => {
    const seconds = Math.floor(wallMs / 1000);
    return [id, seconds, microseconds, tokens.map(bulk), text(address), bulk(name)];
  });
}

function latencyHistogram({ args, context }: LocalCall): Reply {
  const names = new Set(args.map((name) => toByteKey(name).toLowerCase()));
  const found = timedCommands(context).filter(
    ({ fullName }) => names.size === 0 || names.has(fullName) || names.has(fullName.split('|')[0]!),
  );
  const items = found.flatMap(({ fullName, stats }) => {
    let calls = 0;
    const buckets = [...stats.histogram].flatMap((count, i) => {
      calls += count;
      return count === 0 ? [] : [2 ** i, calls];
    });
    return [text(fullName), fieldsReply({ calls, histogram_usec: mapReply(buckets) })];
  });
  return mapReply(items);
}

const LOG_DEFAULTS = {
  flags: ['admin', 'loading', 'stale'],
  complexity: 'O(N) with N entries',
  differs: NODE_LOCAL_NOTE,
} as const;

export const SLOWLOG = container({
  name: 'slowlog',
  group: 'server',
  since: '2.2.12',
  helpSince: '6.2.0',
  summary: 'A container for slow log commands.',
  defaults: LOG_DEFAULTS,
  table: {
    'get [<count>]': {
      summary: 'Returns slow log entries, newest first.',
      differs:
        `${NODE_LOCAL_NOTE} Durations include replication and fsync. A transaction is logged as one ` +
        'EXEC.',
      handle: slowlogGet,
    },
    len: {
      complexity: 'O(1)',
      summary: 'Returns the number of slow log entries.',
      handle: ({ context }) => context.slowlog.entries.length,
    },
    reset: {
      summary: 'Clears the slow log.',
      handle({ context }) {
        context.slowlog.reset();
        return OK;
      },
    },
  },
});

export const LATENCY = container({
  name: 'latency',
  group: 'server',
  since: '2.8.13',
  summary: 'A container for latency diagnostics commands.',
  defaults: LOG_DEFAULTS,
  table: {
    latest: {
      summary: 'Returns the latest and largest spikes above latency-monitor-threshold.',
      handle({ context }) {
        const { samples, maxLatencyMs } = context.slowlog;
        const last = samples.at(-1);
        if (last === undefined) return [];
        return [
          [text(COMMAND_EVENT), last.timestamp, Math.round(last.ms), Math.round(maxLatencyMs)],
        ];
      },
    },
    'history <event>': {
      summary: 'Returns the maximum latency of each second with a spike.',
      differs: `${NODE_LOCAL_NOTE} The only event is 'command'.`,
      handle({ args, context }) {
        if (toByteKey(arg(args, 0)) !== COMMAND_EVENT) return [];
        return context.slowlog.samples.map(({ timestamp, ms }) => [timestamp, Math.round(ms)]);
      },
    },
    'reset [<event> ...]': {
      summary: 'Clears the latency samples.',
      handle({ args, context }) {
        const isNamed =
          args.length === 0 || args.some((event) => toByteKey(event) === COMMAND_EVENT);
        return isNamed ? context.slowlog.resetLatency() : 0;
      },
    },
    'histogram [<command> ...]': {
      since: '7.0.0',
      summary: 'Returns the cumulative distribution of the durations of commands.',
      handle: latencyHistogram,
    },
    doctor: {
      summary: 'Summarizes latency spikes.',
      handle({ context, out }) {
        const { samples, maxLatencyMs } = context.slowlog;
        const report =
          samples.length === 0
            ? 'No latency spike was seen. CONFIG SET latency-monitor-threshold turns this on.\n'
            : `${samples.length} seconds had a spike, the worst took ${Math.round(maxLatencyMs)} ms.\n`;
        out.verbatim(report);
      },
    },
  },
});
