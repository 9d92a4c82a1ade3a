import { Flags } from '@oclif/core';
import { ask, canAsk } from '../../src/cli/ask.js';
import { BaseCommand } from '../../src/cli/base-command.js';
import { rkvHome } from '../../src/launcher/home.js';

export default class ClusterPrune extends BaseCommand<typeof ClusterPrune> {
  static override summary = 'Delete all stopped local clusters and their data';
  static override description =
    'Also kills node processes orphaned by a killed supervisor. Asks for confirmation on a ' +
    'terminal.';

  static override flags = {
    'dry-run': Flags.boolean({ description: 'List the clusters without deleting them' }),
    force: Flags.boolean({ char: 'f', description: 'Skip the confirmation prompt' }),
  };

  async run(): Promise<void> {
    const { leftClusters, prune } = await import('../../src/launcher/local.js');
    const home = rkvHome();
    const found = leftClusters(home);
    const agreed = !this.flags['dry-run'] && (found.length === 0 || (await this.agreed(found)));
    // Delete only the confirmed clusters, even if others have stopped since the prompt.
    const { removed, refusal } = agreed ? await prune(home, found) : { removed: [], refusal: null };
    const fate = (name: string): string => {
      if (!agreed) return 'would remove';
      return removed.includes(name) ? 'removed' : 'in use:';
    };
    await this.print(
      { removed, found },
      { text: () => found.map((name) => `${fate(name)} ${name}\n`).join('') },
    );
    if (refusal !== null) throw refusal;
  }

  /** Prompts if stdin is a terminal, regardless of the output format. */
  private async agreed(names: readonly string[]): Promise<boolean> {
    if (this.flags.force || process.stdin.isTTY !== true) return true;
    if (!canAsk())
      this.usage(
        'cannot ask for confirmation because stderr is not a terminal',
        '--force or --dry-run',
      );
    return /^y(es)?$/i.test(await ask(`Delete ${names.join(', ')}, including all data? [y/N]\x20`));
  }
}
