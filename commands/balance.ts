import { setTimeout as sleep } from 'node:timers/promises';
import { Args, Flags } from '@oclif/core';
import { ClientCommand } from '../src/cli/client-command.js';
import { requireSuccess } from '../src/cli/job-command.js';
import { balanceTable, leadershipTable } from '../src/cli/job-view.js';
import { waitForLeaders } from '../src/cli/shard-wait.js';
import type { Client } from '../src/client/client.js';
import { RkvError } from '../src/common/errors.js';

const POLL_MS = 250;
/** Leadership never transfers to a lagging replica, so the wait needs a limit. */
const LEADER_TRANSFER_TIMEOUT_MS = 30_000;

type Status = Awaited<ReturnType<Client['admin']['balance']>>;

export default class Balance extends ClientCommand<typeof Balance> {
  static override summary = 'Rebalance leaders and replicas across the nodes';
  static override description =
    'The cluster rebalances gradually in the background. This command runs the balancer now ' +
    'and waits for it to finish. Exits with 5 if a leader does not move, or 7 if a job fails.';

  static override examples = [
    '<%= config.bin %> balance --dry-run',
    '<%= config.bin %> balance pause',
    '<%= config.bin %> balance resume',
  ];

  static override args = {
    verb: Args.string({
      ignoreStdin: true,
      options: ['pause', 'resume'],
      description: 'Pause or resume automatic balancing',
    }),
  };

  static override flags = {
    'dry-run': Flags.boolean({
      description: 'Explain where the leaders are, and show the planned steps without running them',
    }),
    'no-wait': Flags.boolean({ description: 'Start balancing and return without waiting' }),
  };

  async run(): Promise<void> {
    const { verb } = this.args;
    const dryRun = this.flags['dry-run'];
    if (verb !== undefined && (dryRun || this.flags['no-wait'])) {
      this.usageError(
        `${verb} cannot be combined with --dry-run or --no-wait`,
        `rkv balance ${verb}`,
      );
    }
    if (verb === 'pause' || verb === 'resume') {
      const balance = await this.withClient((client) => client.admin.balance(verb));
      const text =
        verb === 'pause' ? 'balancer paused; to resume it: rkv balance resume' : 'balancer resumed';
      await this.print({ balance }, { text: () => this.forThisCluster(text) });
      return;
    }
    const balance = await this.withClient((client) =>
      dryRun ? client.admin.balance('plan') : this.#balance(client),
    );
    const placement = dryRun ? `${leadershipTable(balance)}\n\n` : '';
    await this.print({ balance }, { table: () => placement + balanceTable(balance) });
  }

  /** Runs the balancer until it is idle, and returns all the steps it started. */
  async #balance(client: Client): Promise<Status> {
    const steps: Status['steps'][number][] = [];
    const jobs = new Set<number>();
    let deadline = performance.now() + LEADER_TRANSFER_TIMEOUT_MS;
    for (;;) {
      const status = await client.admin.balance('run');
      steps.push(...status.steps);
      const isBusy = status.steps.length + status.jobs.length > 0;
      if (isBusy) deadline = performance.now() + LEADER_TRANSFER_TIMEOUT_MS;
      if (this.flags['no-wait']) return status;
      for (const id of status.jobs) jobs.add(id);
      if (!isBusy && status.leaving.length === 0) {
        if (jobs.size > 0)
          (await client.admin.jobs()).filter((job) => jobs.has(job.id)).forEach(requireSuccess);
        await waitForLeaders(
          client,
          steps.map(({ shard }) => shard),
        );
        return { ...status, steps };
      }
      if (performance.now() > deadline)
        throw new RkvError(
          'NOT_READY',
          `the leader of shard ${status.leaving.join(', ')} has not moved yet`,
        );
      await sleep(POLL_MS);
    }
  }
}
