import { randomInt } from 'node:crypto';
import { Flags } from '@oclif/core';
import { credentialsFromFlags, durationFlag, loginFlags } from '../src/cli/client-command.js';
import { ClusterCommand } from '../src/cli/cluster-command.js';
import { flushAndExit, runUntilSignal } from '../src/cli/exit.js';
import { chaosReportToJson, formatChaosReport } from '../src/test-tools/chaos/report.js';
import type { Verdict } from '../src/test-tools/chaos/verdict.js';
import { VIA_HELP, VIAS, type Via } from '../src/test-tools/chaos/workload-client.js';

const faultFlag = (description: string) => Flags.boolean({ description, helpGroup: 'FAULT' });
const MAX_SEED = 2 ** 32 - 1;

const VERDICT_EXIT_CODES: Readonly<Record<Verdict['kind'], number>> = {
  linearizable: 0,
  inconclusive: 5,
  violation: 8,
};

export default class Chaos extends ClusterCommand<typeof Chaos> {
  static override summary = 'Inject faults into a local cluster under load';
  static override description =
    'Injects every supported fault type unless you select some. Partition, delay, slow-disk ' +
    'and clock faults require "cluster up --proxied". All faults are cleared on exit. With ' +
    '--verify, exits with 0 if the history is linearizable, 8 on a violation and 5 if ' +
    'inconclusive. Cross-shard commits are tested only with several shards, or with --reshard.';
  static override examples = [
    '<%= config.bin %> cluster up -n 3 --shards 4 -d --proxied && <%= config.bin %> chaos --duration 60s --verify',
    '<%= config.bin %> chaos --kill --pause --seed 7 --record history.jsonl',
    '<%= config.bin %> chaos --rate kill=20 --rate partition=10',
    '<%= config.bin %> chaos --via redis --verify',
  ];

  static override flags = {
    ...loginFlags,
    kill: faultFlag('Kill and restart nodes'),
    pause: faultFlag('Pause nodes temporarily (SIGSTOP)'),
    partition: faultFlag('Cut or stall network links in one or both directions'),
    delay: faultFlag('Add latency between nodes'),
    'slow-disk': faultFlag('Slow down or hang disk writes and syncs'),
    clock: faultFlag('Skew wall clocks'),
    rate: Flags.string({
      multiple: true,
      description: 'Enable a fault type at this many faults per minute',
      helpValue: 'kill=10',
      helpGroup: 'FAULT',
    }),
    reshard: faultFlag('Split, merge and move shards and transfer leaders during the run'),
    via: Flags.option({
      options: VIAS,
      default: 'grpc' as Via,
      description: `API used by the clients: ${VIAS.map((name) => `${name}, ${VIA_HELP[name]}`).join('; ')}`,
    })(),
    duration: durationFlag({
      description: 'Length of the run',
      default: 60_000,
      defaultHelp: async () => '60s',
    }),
    seed: Flags.string({ description: 'Random seed for the fault schedule [default: random]' }),
    verify: Flags.boolean({ description: 'Check linearizability, transactions and replicas' }),
    record: Flags.string({
      description: 'Write the operation history to a file, for `rkv verify`',
      helpValue: 'FILE',
    }),
    clients: Flags.integer({
      default: 48,
      min: 1,
      max: 1000,
      description: 'Number of concurrent clients',
    }),
    ops: Flags.integer({
      default: 800,
      min: 1,
      max: 100_000,
      description: 'Total operations per second across all clients',
    }),
    keys: Flags.integer({
      default: 64,
      min: 1,
      max: 100_000,
      description: 'Number of keys shared by the clients',
    }),
    timeout: durationFlag({
      description: 'Request timeout',
      default: 5000,
      defaultHelp: async () => '5s',
    }),
    keep: Flags.boolean({ description: 'Keep the test keys after the run' }),
  };

  async run(): Promise<void> {
    const { flags } = this;
    const [{ runChaos }, { parseRate }, { FAULT_KINDS }] = await Promise.all([
      import('../src/test-tools/chaos/run.js'),
      import('../src/test-tools/chaos/schedule.js'),
      import('../src/launcher/fault-injector.js'),
    ]);
    const request = {
      cluster: this.cluster,
      login: await credentialsFromFlags(flags),
      requestedKinds: FAULT_KINDS.filter((name) => flags[name] === true),
      rates: new Map((flags.rate ?? []).map(parseRate)),
      reshard: flags.reshard,
      via: flags.via,
      seed: this.#seed(),
      durationMs: flags.duration,
      clients: flags.clients,
      opsPerSecond: flags.ops,
      keys: flags.keys,
      timeoutMs: flags.timeout,
      verify: flags.verify,
      record: flags.record ?? null,
      keep: flags.keep,
      log: process.stderr.isTTY ? (line: string) => this.note(line) : () => undefined,
    };
    const { result, code } = await runUntilSignal((signal) => runChaos({ ...request, signal }));
    // Print text even when piped: scripts read the verdict from the last line.
    await this.print(chaosReportToJson(result), { text: () => formatChaosReport(result) });
    if (code !== null) await flushAndExit(code);
    const { verdict, unrecorded } = result;
    if (verdict !== null) this.setExitCode(VERDICT_EXIT_CODES[verdict.kind]);
    if (unrecorded === null) return;
    this.warn(`the history in ${flags.record} is incomplete: ${unrecorded}`);
    if (verdict?.kind !== 'violation') this.setExitCode(5);
  }

  #seed(): number {
    const { seed } = this.flags;
    if (seed === undefined) return randomInt(1_000_000);
    if (/^\d{1,10}$/.test(seed) && Number(seed) <= MAX_SEED) return Number(seed);
    this.usageError(`--seed: '${seed}' must be an integer from 0 to ${MAX_SEED}`);
  }
}
