/** SLOWLOG and LATENCY, which report how long commands have taken. */

import { bulk, mapReply, OK, type Reply } from '../../api/reply.js';
import { toByteKey } from '../../common/bytes.js';
import { parseInteger } from '../../common/decimal.js';
import { arg } from '../../kv/spec/args.js';
import { timedCommands } from '../admin/info.js';
import type { LocalCall } from '../registry.js';
import { failure, fieldsReply, text } from './replies.js';
import { container, NODE_LOCAL_NOTE } from './spec-builders.js';

/** The only LATENCY event that rkv reports. */
const COMMAND_EVENT = 'command';

function slowlogGet({ args, context }: LocalCall): Reply {
  const requested = args.length === 0 ? 10n : parseInteger(arg(args, 0));
  if (requested === null || requested < -1n)
    return failure('ERR count should be greater than or equal to -1');
  const entries = context.slowlog.requests.newest;
  const found = requested === -1n ? entries : entries.slice(0, Number(requested));
  return found.map(({ id, wallMs, microseconds, tokens, origin: { address, name } }) => {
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
        'EXEC. Also lists gRPC and HTTP requests.',
      handle: slowlogGet,
    },
    len: {
      complexity: 'O(1)',
      summary: 'Returns the number of slow log entries.',
      handle: ({ context }) => context.slowlog.requests.newest.length,
    },
    reset: {
      summary: 'Clears the slow log.',
      handle({ context }) {
        context.slowlog.requests.reset();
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
