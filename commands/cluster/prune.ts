import { Flags } from '@oclif/core';
import { BaseCommand } from '../../src/cli/base-command.js';
import { askToConfirm } from '../../src/cli/prompt.js';
import { rkvHome } from '../../src/launcher/home.js';

export default class ClusterPrune extends BaseCommand<typeof ClusterPrune> {
  static override summary = 'Delete all stopped local clusters and their data';
  static override description =
    'Also kills node processes orphaned by a killed supervisor. Asks for confirmation. ' +
    'Without a terminal, it needs --force.';
  static override examples = [
    '<%= config.bin %> cluster prune --dry-run',
    '<%= config.bin %> cluster prune --force',
  ];

  static override flags = {
    'dry-run': Flags.boolean({ description: 'List the clusters without deleting them' }),
    force: Flags.boolean({ char: 'f', description: 'Skip the confirmation prompt' }),
  };

  async run(): Promise<void> {
    const { stoppedClusters, prune } = await import('../../src/launcher/operations.js');
    const home = rkvHome();
    const found = stoppedClusters(home);
    const confirmed =
      !this.flags['dry-run'] && (found.length === 0 || (await this.#confirm(found)));
    // Delete only the confirmed clusters, even if others have stopped since the prompt.
    const { removed, firstError } = confirmed
      ? await prune(home, found)
      : { removed: [], firstError: null };
    const outcome = (name: string): string => {
      if (!confirmed) return this.flags['dry-run'] ? 'would remove' : 'kept';
      return removed.includes(name) ? 'removed' : 'in use:';
    };
    await this.print(
      { removed, found },
      { text: () => found.map((name) => `${outcome(name)} ${name}\n`).join('') },
    );
    if (firstError !== null) throw firstError;
  }

  async #confirm(clusters: readonly string[]): Promise<boolean> {
    if (this.flags.force) return true;
    const names = clusters.join(', ');
    const answer = await askToConfirm(`Delete ${names}, including all data? [y/N] `, {
      consequence: `this would delete all data of ${names}`,
      flag: '--force',
    });
    return /^y(es)?$/i.test(answer);
  }
}
