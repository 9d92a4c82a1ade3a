/** What a cheap query, FT.INFO and a write to another key take while other clients saturate an index. */
import { createPrng } from '../../../src/common/prng.js';
import type { TempCluster } from '../../lib/cluster.js';
import { markdownTable } from '../../lib/markdown.js';
import { residentMb } from '../../lib/process.js';
import { formatFigure, type Results } from '../compare.js';
import { type CommandArgs, connectPool, isError, type RespClient } from '../resp-client.js';
import type { BenchContext, Sample } from '../scenario.js';
import { type Connection, runTraffic } from '../traffic.js';
import { QUERIES, randomWords, sendAll } from './products.js';

const TIMEOUT_MS = 120_000;
const BYSTANDER_CONNECTIONS = 8;

interface Load {
  readonly clients: number;
  readonly nextCommand: () => CommandArgs;
  /** How many commands each client sends at once. */
  readonly pipeline?: number;
}

export interface Target {
  readonly cluster: TempCluster;
  readonly address: string;
  readonly pids: readonly number[];
  readonly settle: () => Promise<void>;
}

let textCount = 0;

/** Adds documents, by default to the index of products. The texts repeat, or making them would take the servers' CPU. */
function textWriter(words: number, prefix = 'product:text:'): () => CommandArgs {
  const random = createPrng(words);
  const texts = Array.from({ length: 101 }, () => randomWords(random, words).join(' '));
  return () => ['HSET', `${prefix}${++textCount}`, 'text', texts[textCount % texts.length]!];
}

const broadQuery = () => QUERIES['one common word (44%)'].command;

const LOADS: Readonly<Record<string, () => Load>> = {
  nothing: () => ({ clients: 0, nextCommand: broadQuery }),
  '16 clients with broad queries': () => ({ clients: 16, nextCommand: broadQuery }),
  '1,000 clients with broad queries': () => ({ clients: 1000, nextCommand: broadQuery }),
  'a bulk load of 2 KB texts': () => ({ clients: 1, pipeline: 100, nextCommand: textWriter(400) }),
  'the same load without an index': () => ({
    clients: 1,
    pipeline: 100,
    nextCommand: textWriter(400, 'unindexed:'),
  }),
  '300 writers of 20 KB texts': () => ({ clients: 300, nextCommand: textWriter(4000) }),
};

const BYSTANDERS: Readonly<Record<string, { command: CommandArgs; perSecond: number }>> = {
  'one match': { command: ['FT.SEARCH', 'products', 'needle'], perSecond: 10 },
  'FT.INFO': { command: ['FT.INFO', 'products'], perSecond: 2 },
  'other SET': { command: ['SET', 'other', 'value'], perSecond: 20 },
};

const pipelined = (connection: RespClient, { pipeline = 1, nextCommand }: Load): Connection => ({
  async callWithArgs(first) {
    const commands = [first, ...Array.from({ length: pipeline - 1 }, nextCommand)];
    return (await connection.pipeline(commands)).find(isError) ?? '+OK';
  },
});

async function sumOfTerms(cluster: TempCluster): Promise<number> {
  const { meta, shards } = await cluster.status();
  return [meta, ...shards].reduce((sum, { term }) => sum + term, 0);
}

function measure(context: BenchContext, { cluster, address, pids }: Target, load: Load) {
  const durationMs = context.quick ? 500 : 1000 * (context.seconds ?? 10);
  return context.scope.nested(async (scope) => {
    const connect = (count: number) => connectPool(scope, address, count, TIMEOUT_MS);
    const termsBefore = await sumOfTerms(cluster);
    const callers = (await connect(load.clients)).map((each) => pipelined(each, load));
    const endless = { requests: Infinity, signal: AbortSignal.timeout(durationMs) };
    const metrics: Record<string, number> = {};
    const bystanders = Object.entries(BYSTANDERS).map(async ([name, { command, perSecond }]) => {
      const callers = await connect(BYSTANDER_CONNECTIONS);
      const nextCommand = () => command;
      const traffic = { ...endless, callers, nextCommand, arrivalsPerSecond: perSecond };
      return [name, await runTraffic(traffic)] as const;
    });
    const [result, ...others] = await Promise.all([
      runTraffic({ ...endless, callers, nextCommand: load.nextCommand }),
      ...bystanders,
    ]);
    if (load.clients > 0) {
      metrics['ops/s'] = result['ops/s'] * (load.pipeline ?? 1);
      metrics['p50 ms'] = result['p50 ms'];
      metrics.errors = result.errors;
    }
    for (const [name, other] of others)
      for (const metric of ['p50 ms', 'p99 ms', 'errors'] as const)
        metrics[`${name} ${metric}`] = other[metric];
    metrics.elections = (await sumOfTerms(cluster)) - termsBefore;
    metrics['peak RSS MB'] = Math.max(...pids.map((pid) => residentMb(pid, 'VmHWM')));
    return metrics;
  });
}

export async function* contention(context: BenchContext, target: Target): AsyncGenerator<Sample> {
  const pool = await connectPool(context.scope, target.address, 1, TIMEOUT_MS);
  await sendAll(pool, 1, () => ['HSET', 'product:needle', 'text', 'needle']);
  for (const [name, createLoad] of Object.entries(LOADS)) {
    const workload = `beside ${name}`;
    if (!context.cases.test(workload)) continue;
    await target.settle();
    yield { workload, metrics: await measure(context, target, createLoad()) };
  }
}

/** Medians, with the 99th percentiles in parentheses. */
export function contentionSummary(results: Results): string {
  const names = Object.keys(BYSTANDERS);
  const rows = Object.keys(LOADS).map((load) => {
    const value = (metric: string) => results.summary(`beside ${load}`, metric, 'rkv');
    const ms = (name: string, rank: string) => formatFigure(value(`${name} ${rank} ms`));
    const errors = names.reduce((sum, name) => sum + value(`${name} errors`), 0);
    const times = names.map((name) => `${ms(name, 'p50')} (${ms(name, 'p99')})`);
    return [load, formatFigure(value('ops/s')), ...times, formatFigure(errors)];
  });
  return markdownTable(
    ['Beside', 'Its answers per second', ...names, 'Errors of those three'],
    rows,
  );
}
