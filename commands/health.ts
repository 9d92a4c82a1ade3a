import { ClientCommand } from '../src/cli/client-command.js';
import { notServing, troubleOf, whyUnserved, withFullDisks } from '../src/cli/status-view.js';

export default class Health extends ClientCommand<typeof Health> {
  static override summary = 'Check that every shard serves reads and writes';
  static override description =
    'Sends a linearizable write and read to every shard. Exits with 5 if any shard is ' +
    'unavailable.';
  static override examples = ['<%= config.bin %> health || <%= config.bin %> status'];

  async run(): Promise<void> {
    const { health, reason, serving } = await this.withClient(async (client) => {
      const status = await client.admin.status();
      const trouble = troubleOf(status);
      if (notServing(status).length > 0) {
        return { health: 'unavailable', reason: trouble, serving: false };
      }
      const refusal = await client.admin.probe().then(() => null, whyUnserved);
      if (refusal !== null) {
        const reason = withFullDisks(refusal, status);
        return { health: 'unavailable', reason, serving: false };
      }
      return { health: status.cluster.health, reason: trouble, serving: true };
    });
    if (!serving) this.exitWith(5);
    await this.print(
      { health, reason },
      { text: () => (reason === null ? health : `${health}: ${reason}`) },
    );
  }
}
