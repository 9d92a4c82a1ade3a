import { ClientCommand } from '../src/cli/client-command.js';
import {
  appendLowDiskWarning,
  describeHealthProblem,
  describeProbeFailure,
  leaderlessShards,
} from '../src/cli/status-view.js';

export default class Health extends ClientCommand<typeof Health> {
  static override summary = 'Check that every shard serves reads and writes';
  static override description =
    'Sends a linearizable write and read to every shard. Exits with 5 if any shard is ' +
    'unavailable.';
  static override examples = ['<%= config.bin %> health || <%= config.bin %> status'];

  async run(): Promise<void> {
    const { health, reason, serving } = await this.withClient(async (client) => {
      const status = await client.admin.status();
      const problem = describeHealthProblem(status);
      if (leaderlessShards(status).length > 0 || status.cluster.restoring !== undefined) {
        return { health: 'unavailable', reason: problem, serving: false };
      }
      const probeFailure = await client.admin.probe().then(() => null, describeProbeFailure);
      if (probeFailure !== null) {
        const reason = appendLowDiskWarning(probeFailure, status);
        return { health: 'unavailable', reason, serving: false };
      }
      return { health: status.cluster.health, reason: problem, serving: true };
    });
    if (!serving) this.setExitCode(5);
    await this.print(
      { health, reason },
      { text: () => (reason === null ? health : `${health}: ${reason}`) },
    );
  }
}
