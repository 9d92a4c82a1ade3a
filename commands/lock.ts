import { Args } from '@oclif/core';
import { ClientCommand, durationFlag } from '../src/cli/client-command.js';
import { runLocked } from '../src/cli/run-locked.js';
import { takeCommandLine } from '../src/cli/subprocess.js';
import { DEFAULT_LOCK_TTL_MS } from '../src/client/lock.js';

export default class Lock extends ClientCommand<typeof Lock> {
  static override summary = 'Run a command while holding a distributed lock';
  static override description =
    'Waits for the lock, renews it while the command runs, then releases it and exits with the ' +
    "command's status. The command gets RKV_FENCING_TOKEN, RKV_LOCK_KEY and RKV_LOCK_VALUE. " +
    'Exits with 7 if the lock is still held after --wait. If the lock cannot be renewed, stops ' +
    'the command and its children before the TTL runs out, and exits with 5.';
  static override examples = [
    '<%= config.bin %> lock migrations -- ./migrate.sh',
    '<%= config.bin %> lock nightly-report --wait 0 --ttl 30s -- ./report.sh',
  ];

  static override args = {
    name: Args.string({ description: 'The lock, stored as the key lock:NAME', required: true }),
    command: Args.string({
      description: 'The command and its arguments, after --',
      multiple: true,
    }),
  };

  static override flags = {
    ttl: durationFlag({
      description: 'How long the lock outlives a holder that has crashed; at least 1s',
      default: DEFAULT_LOCK_TTL_MS,
      defaultHelp: async () => '10s',
    }),
    wait: durationFlag({
      description: 'How long to wait for the lock; 0 does not wait [default: no limit]',
      allowZero: true,
    }),
  };

  protected override readonly outlastsOutages = true;

  #commandLine: string[] = [];

  override async init(): Promise<void> {
    this.#commandLine = takeCommandLine(this.argv);
    await super.init();
  }

  async run(): Promise<void> {
    const [command, ...args] = this.#commandLine;
    if (!command || this.args.command?.length) {
      this.usageError('pass the command to run after --', 'rkv lock NAME -- ./script.sh');
    }
    const { ttl: ttlMs, wait: waitMs } = this.flags;
    const locked = { name: this.args.name, ttlMs, waitMs, command, args };
    this.setExitCode(await this.withClient((client) => runLocked(client, locked)));
  }
}
