import { Flags } from '@oclif/core';
import { ClusterCommand, startFlags } from '../../src/cli/cluster-command.js';
import { clusterUp } from '../../src/cli/cluster-up.js';
import { flushAndExit } from '../../src/cli/exit.js';

const FLUSH_TIMEOUT_MS = 1000;

export default class ClusterUp extends ClusterCommand<typeof ClusterUp> {
  static override summary = 'Create or start a local cluster (alias: start)';
  static override hiddenAliases = ['cluster:start'];
  static override description =
    'Waits until every shard has served a linearizable write and read. Runs in the ' +
    'foreground unless you pass -d; Ctrl-C stops the nodes gracefully. Data is kept between ' +
    'runs.';
  static override examples = [
    '<%= config.bin %> cluster up -n 3',
    '<%= config.bin %> cluster up -n 5 -d --name five',
    '<%= config.bin %> cluster up -d --secure',
    '<%= config.bin %> cluster up -f configs/cluster.yaml -d --write-env rkv.env',
  ];

  static override flags = {
    ...startFlags,
    detach: Flags.boolean({ char: 'd', description: 'Run in the background' }),
    proxied: Flags.boolean({
      description: 'Route peer traffic through proxies and enable fault injection, for `rkv chaos`',
    }),
    ports: Flags.string({
      description: 'Let the operating system choose free ports',
      helpValue: 'auto',
    }),
    'base-port': Flags.integer({
      description: 'Node N uses six ports starting at this port + 10*N [default: 7400]',
    }),
    'data-dir': Flags.string({ description: "Parent directory for the nodes' data directories" }),
    'ready-file': Flags.string({
      description: 'File to create when the cluster is ready and remove when it stops',
    }),
    'write-env': Flags.string({
      // Not --env-file, which Node.js takes for itself even among a script's arguments.
      description:
        'File to write RKV_CLUSTER, RKV_ENDPOINTS and REDIS_CLUSTER_NODES to, as NAME=value lines',
    }),
  };

  async run(): Promise<void> {
    // The progress renderer needs stdout to be a terminal with a known width.
    const showProgress =
      process.stdout.isTTY === true && process.stdout.columns > 0 && !this.structured;
    const result = await clusterUp(this.flags, showProgress);
    // A stalled stdout reader must not prevent the process from exiting.
    void result.exited?.then((code) => setTimeout(() => process.exit(code), FLUSH_TIMEOUT_MS));
    if (result.wasRunning) this.note(`cluster '${result.view.name}' is already running`);
    for (const warning of result.warnings) this.warn(warning);
    await this.warnIfDiskLow(result.view);
    await this.printView(result.view);
    const http = result.view.nodes.find(({ state }) => state === 'up')?.addresses.http;
    if (http) this.note(`dashboard: ${result.view.caFile ? 'https' : 'http'}://${http}/`);
    if (result.hint !== null && process.stdout.isTTY) this.note(result.hint);
    if (result.exited !== null) await flushAndExit(await result.exited);
  }

  /** Exits explicitly, because a partial startup can leave open handles. */
  protected override async catch(error: Error): Promise<void> {
    await super.catch(error);
    await flushAndExit();
  }
}
