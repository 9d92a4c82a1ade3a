import { Args, Flags } from '@oclif/core';
import { BaseCommand } from '../../src/cli/base-command.js';
import { askToConfirm } from '../../src/cli/prompt.js';

export default class RecoverApply extends BaseCommand<typeof RecoverApply> {
  static override summary = 'Recover a cluster that has lost quorum or cannot apply its log';
  static override description =
    'Applies a plan from "recover plan". Data held only by the lost nodes is discarded, and ' +
    'those nodes can never rejoin. Safe to rerun if interrupted. Exits with 7 if a lost node ' +
    'is reachable or the cluster has changed since the plan was made.';

  static override examples = ['<%= config.bin %> recover apply plan.json --yes'];
  static override args = {
    plan: Args.string({ description: 'Plan file written by "recover plan"', required: true }),
  };

  static override flags = { yes: Flags.boolean({ description: 'Skip the confirmation prompt' }) };

  async run(): Promise<void> {
    const [
      { applyPlan },
      { readPlan },
      { checkLostNodesUnreachable, inDoubtReport, planTable, planWarnings, warningsReport },
    ] = await Promise.all([
      import('../../src/tools/recover/apply.js'),
      import('../../src/tools/recover/plan-file.js'),
      import('../../src/cli/recover.js'),
    ]);
    const plan = await readPlan(this.args.plan);
    await checkLostNodesUnreachable(plan);
    if (!this.flags.yes) await this.#confirm(planTable(plan), plan.cluster.name);
    await applyPlan(plan);
    const { inDoubt } = plan;
    const { dropLostNodes } = await import('../../src/launcher/operations.js');
    await dropLostNodes(plan);
    const lost = plan.lost.map(({ node }) => node);
    const nodes = plan.survivors.map(({ node }) => node);
    if (this.structured) for (const warning of planWarnings(plan)) this.warn(warning);
    await this.print(
      { recovered: true, nodes, lost, inDoubt },
      {
        text: () =>
          `${inDoubtReport(inDoubt)}${warningsReport(plan)}recovered: start node ${nodes.join(', ')}`,
      },
    );
  }

  async #confirm(plan: string, name: string): Promise<void> {
    const input = await askToConfirm(`${plan}Type the cluster name to continue: `, {
      consequence: 'recovery permanently discards the data that the plan gives up',
      flag: '--yes',
    });
    if (input !== name) this.usageError('not confirmed: nothing was changed');
  }
}
