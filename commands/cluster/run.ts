import { Args } from '@oclif/core';
import { BaseCommand } from '../../src/cli/base-command.js';
import { startFlags } from '../../src/cli/cluster-command.js';
import { clusterRun } from '../../src/cli/cluster-run.js';
import { takeCommandLine } from '../../src/cli/subprocess.js';
import { currentProgram } from '../../src/launcher/child.js';

export default class ClusterRun extends BaseCommand<typeof ClusterRun> {
  static override summary = 'Run a command against a temporary cluster';
  static override description =
    'Starts a cluster on free ports and runs the command with RKV_ENDPOINTS, RKV_HTTP_URL, ' +
    'REDIS_URL, REDIS_CLUSTER_NODES, REDIS_SENTINELS, REDIS_SENTINEL_NAME, UPSTASH_REDIS_REST_URL, ' +
    'UPSTASH_REDIS_REST_TOKEN, RKV_HOME and RKV_CLUSTER set. Then ' +
    "deletes the cluster and exits with the command's status. If the command fails, keeps the " +
    'node logs and prints their location.';
  static override examples = [
    '<%= config.bin %> cluster run -n 3 -- npm test',
    `<%= config.bin %> cluster run -n 1 -- sh -c 'redis-cli -u "$REDIS_URL" ping'`,
  ];

  static override args = {
    command: Args.string({
      description: 'The command and its arguments, after --',
      multiple: true,
    }),
  };

  static override flags = startFlags;

  #commandLine: string[] = [];

  override async init(): Promise<void> {
    this.#commandLine = takeCommandLine(this.argv);
    await super.init();
  }

  async run(): Promise<void> {
    const [command, ...args] = this.#commandLine;
    if (!command || this.args.command?.length) {
      this.usageError('pass the command to run after --', 'rkv cluster run -- npm test');
    }
    const options = {
      ...this.flags,
      env: process.env,
      program: currentProgram(),
      waitMs: this.flags['wait-timeout'],
    };
    this.setExitCode(await clusterRun(options, command, args));
  }
}
