import type { LongCommandStatus } from '../../src/api/status.js';
import { ClientCommand } from '../../src/cli/client-command.js';
import { formatDuration } from '../../src/cli/status-view.js';
import { type Cell, table } from '../../src/cli/table.js';

const COLUMNS = 'ID NODE COMMAND KEY USER SCRIPT PHASE AGE LOCKS STAGED APPLIED'.split(' ');

const row = ({ key, keyBase64, ...command }: LongCommandStatus): Cell[] => [
  command.id,
  command.node,
  command.name,
  key ?? (keyBase64 && `base64 ${keyBase64}`),
  command.user,
  command.script?.slice(0, 8),
  command.phase,
  formatDuration(command.ageMs),
  command.lockedKeys,
  command.stagedChunks,
  command.appliedChunks,
];

export default class CommandList extends ClientCommand<typeof CommandList> {
  static override summary = 'List the long commands and scripts of all nodes, oldest first';
  static override description =
    'LOCKS counts locked keys. STAGED and APPLIED count the chunks in which the writes are ' +
    'committed. A user without the admin right sees only its own commands.';
  static override examples = ['<%= config.bin %> command list'];

  async run(): Promise<void> {
    const list = await this.withClient((client) => client.admin.longCommands());
    await this.print(list, { table: () => table(COLUMNS, list.commands.map(row)) });
    if (list.omitted > 0) this.warn(`queued commands that are not listed: ${list.omitted}`);
    for (const node of list.unreachable)
      this.warn(`node ${node} did not respond, so its commands are not listed`);
  }
}
