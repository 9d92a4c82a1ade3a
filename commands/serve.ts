import { Flags } from '@oclif/core';
import { BaseCommand } from '../src/cli/base-command.js';
import { durationFlag } from '../src/cli/client-command.js';
import { flushAndExit } from '../src/cli/exit.js';
import { optionFlags, optionsFromFlags } from '../src/cli/option-flags.js';
import { OPTION_NAMES } from '../src/config/specs.js';

const FLUSH_TIMEOUT_MS = 1000;

export default class Serve extends BaseCommand<typeof Serve> {
  static override summary = 'Run a node';
  static override description =
    'With a new data directory and neither --bootstrap nor --join, creates a single-node ' +
    'cluster. Flags override environment variables, which override the configuration file.';
  static override examples = [
    '<%= config.bin %> serve --data-dir ./data',
    '<%= config.bin %> serve --config configs/server.yaml',
    '<%= config.bin %> serve --node-id 1 --data-dir d1 --bootstrap 1=a:7413,2=b:7413,3=c:7413',
    '<%= config.bin %> serve --data-dir d4 --join a:7413,b:7413',
  ];

  static override flags = {
    config: Flags.string({
      description: 'Configuration file (see configs/server.yaml)',
      helpValue: 'FILE',
    }),
    bootstrap: Flags.string({
      description:
        'Create a cluster from these node IDs and peer addresses; use the same list on every ' +
        'node',
      helpValue: '1=host:7413,…',
    }),
    join: Flags.string({
      description:
        'Join a running cluster through these peer addresses; a DNS name may resolve to several',
      helpValue: 'host:port,…',
    }),
    ordinal: Flags.integer({
      description:
        'Position of this node in --bootstrap, instead of a node ID. With an empty data ' +
        'directory, it creates the cluster, joins it or replaces its lost disk, as needed',
      helpValue: 'N',
      min: 1,
      max: 65_535,
    }),
    'join-timeout': durationFlag({
      description: 'Maximum time to keep trying to join',
      default: 30_000,
      defaultHelp: async () => '30s',
    }),
    'port-timeout': durationFlag({
      description: 'Maximum time to wait for ports that are in use',
    }),
    label: Flags.string({
      description: 'Placement label, such as zone=a or host=db1',
      helpValue: 'k=v',
      multiple: true,
    }),
    'inject-faults': Flags.boolean({
      hidden: true,
      description: 'Accept disk and clock faults from the launcher (cluster up --proxied)',
    }),
    'dial-peers': Flags.string({
      hidden: true,
      description: 'Dial peers at these addresses instead of their advertised ones',
      helpValue: '2=host:port,…',
    }),
    ...optionFlags(OPTION_NAMES),
  };

  async run(): Promise<void> {
    const { serve } = await import('../src/node/serve.js');
    const { config, bootstrap, join, label } = this.flags;
    const code = await serve({
      file: config,
      flags: optionsFromFlags(this.flags),
      env: process.env,
      bootstrap,
      join,
      ordinal: this.flags.ordinal,
      joinTimeoutMs: this.flags['join-timeout'],
      portTimeoutMs: this.flags['port-timeout'],
      labels: label ?? [],
      injectFaults: this.flags['inject-faults'],
      dialPeers: this.flags['dial-peers'],
    });
    process.exit(code);
  }

  /**
   * Exits explicitly, because a partial startup can leave open handles. The timer keeps a stalled
   * stderr reader from blocking the exit.
   */
  protected override async catch(error: Error): Promise<void> {
    await super.catch(error);
    setTimeout(() => process.exit(), FLUSH_TIMEOUT_MS);
    await flushAndExit();
  }
}
