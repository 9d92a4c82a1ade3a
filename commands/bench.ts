import { Flags } from '@oclif/core';
import { ClientCommand, durationFlag } from '../src/cli/client-command.js';
import { runUntilSignal } from '../src/cli/exit.js';
import { type BenchReport, formatBenchReport, runBench } from '../src/test-tools/bench/run.js';
import { DISTRIBUTIONS, type Distribution } from '../src/test-tools/bench/workload.js';

const READ_MODES = ['linearizable', 'follower', 'lease'] as const;
const FRACTION_PATTERN = /^(0(\.\d+)?|1(\.0+)?)$/;

export default class Bench extends ClientCommand<typeof Bench> {
  static override summary = 'Measure the throughput and latency of a cluster';
  static override description =
    'Sends only writes, unless you pass --reads. It deletes its keys afterward, unless you pass --keep.';
  static override examples = [
    '<%= config.bin %> bench --clients 64 --duration 10s',
    '<%= config.bin %> bench --clients 64 --in-flight 16 --reads 0.9',
    '<%= config.bin %> bench --rate 5000 --verify --record history.jsonl',
  ];

  static override flags = {
    clients: Flags.integer({
      default: 64,
      min: 1,
      max: 100_000,
      description: 'Number of concurrent clients',
    }),
    'in-flight': Flags.integer({
      default: 1,
      min: 1,
      max: 10_000,
      description: 'Concurrent requests per client',
    }),
    rate: Flags.integer({
      min: 1,
      description:
        'Send a fixed number of requests/s (open loop); latency counts from the scheduled start',
    }),
    'value-bytes': Flags.integer({ default: 256, min: 1, description: 'Value size in bytes' }),
    reads: Flags.string({
      default: '0',
      description: 'Fraction of requests that are reads, from 0 to 1',
    }),
    read: Flags.option({
      options: READ_MODES,
      default: 'lease',
      description: 'Read consistency mode',
    })(),
    duration: durationFlag({
      description: 'Length of the measurement',
      default: 10_000,
      defaultHelp: async () => '10s',
    }),
    warmup: durationFlag({
      description: 'Warm-up time before measuring',
      default: 2_000,
      defaultHelp: async () => '2s',
      allowZero: true,
    }),
    keys: Flags.integer({
      default: 100_000,
      min: 1,
      max: 100_000_000,
      description: 'Number of distinct keys',
    }),
    'key-prefix': Flags.string({
      description:
        'Use the keys PREFIX00000000 and up, overwriting any that exist (default: bench: and a random ID)',
      helpValue: 'PREFIX',
    }),
    distribution: Flags.option({
      description: 'Key access distribution',
      options: DISTRIBUTIONS,
      default: 'uniform' as Distribution,
    })(),
    seed: Flags.integer({ default: 1, min: 0, description: 'Random seed for key selection' }),
    any: Flags.boolean({
      default: false,
      description: 'Allow a cluster configured differently from `cluster up -n 3`',
    }),
    verify: Flags.boolean({
      default: false,
      description:
        'Read back every acknowledged write; exit with 8 on data loss, 5 if reading fails',
    }),
    record: Flags.string({
      description: 'Write the operation history to a file, for `rkv verify`',
      helpValue: 'FILE',
    }),
    keep: Flags.boolean({ default: false, description: 'Keep the benchmark keys after the run' }),
  };

  async run(): Promise<void> {
    const { flags } = this;
    if (!FRACTION_PATTERN.test(flags.reads))
      this.error(`--reads must be between 0 and 1, got '${flags.reads}'`);
    const options = {
      callers: flags.clients,
      inFlight: flags['in-flight'],
      rate: flags.rate ?? null,
      valueBytes: flags['value-bytes'],
      reads: Number(flags.reads),
      read: { kind: flags.read },
      durationMs: flags.duration,
      warmupMs: flags.warmup,
      keys: flags.keys,
      keyPrefix: flags['key-prefix'] ?? null,
      distribution: flags.distribution,
      seed: flags.seed,
      timeoutMs: this.timeoutMs,
      any: flags.any,
      verify: flags.verify,
      record: flags.record ?? null,
      keep: flags.keep,
    };
    const progress = process.stderr.isTTY ? (line: string) => this.note(line) : () => undefined;
    const print = (report: BenchReport): Promise<void> =>
      this.print({ load: options, ...report }, { table: () => formatBenchReport(options, report) });
    const { result: report, code } = await runUntilSignal((signal) =>
      this.withClient((client) => runBench(client, options, progress, { signal, report: print })),
    );
    const { losses, result, unrecorded, unverified, undeleted } = report;
    if (unrecorded !== null) {
      this.warn(`the history in ${flags.record} is incomplete: ${unrecorded}`);
    }
    if (undeleted !== null) this.warn(`could not delete all benchmark keys: ${undeleted}`);
    if (losses.length > 0) this.setExitCode(8);
    else if (code !== null) this.setExitCode(code);
    else if (result.operations === 0 || (unrecorded ?? unverified) !== null) this.setExitCode(5);
  }
}
