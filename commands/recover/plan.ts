import { Args, Flags } from '@oclif/core';
import { BaseCommand } from '../../src/cli/base-command.js';

export default class RecoverPlan extends BaseCommand<typeof RecoverPlan> {
  static override summary =
    'Plan the recovery of a cluster that has lost quorum or cannot apply its log';
  static override description =
    'Stop all surviving nodes and pass their data directories. Reports what can be recovered ' +
    'and writes a plan for "recover apply", without changing any data. Exits with 7 if ' +
    'recovery is unnecessary or impossible, or a directory is in use.';

  static override examples = ['<%= config.bin %> recover plan ./node-1 --out plan.json'];
  static override args = {
    dirs: Args.string({
      description: 'Data directories of all surviving nodes',
      required: true,
      multiple: true,
      ignoreStdin: true,
    }),
  };

  static override flags = {
    force: Flags.boolean({
      description:
        'Make a plan even if no recovery appears to be needed, and use quarantined replicas that pass verification',
    }),
    out: Flags.string({
      description: 'File to write the plan to',
      default: 'recovery.json',
      helpValue: 'FILE',
    }),
  };

  async run(): Promise<void> {
    const { out, force } = this.flags;
    const [{ planRecovery }, { writePlan }, { checkLostNodesUnreachable, planTable }] =
      await Promise.all([
        import('../../src/tools/recover/plan.js'),
        import('../../src/tools/recover/plan-file.js'),
        import('../../src/cli/recover.js'),
      ]);
    const plan = await planRecovery(this.args.dirs, { force });
    await checkLostNodesUnreachable(plan);
    await writePlan(out, plan);
    const next = `Back up the data directories, then run: rkv recover apply ${out}\n`;
    await this.print(plan, { table: () => planTable(plan) + next });
  }
}
