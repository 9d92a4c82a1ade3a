import { idArg } from '../../src/cli/client-command.js';
import { JobCommand } from '../../src/cli/job-command.js';

export default class JobWatch extends JobCommand<typeof JobWatch> {
  static override summary = 'Wait for a job to finish and show its progress';
  static override description =
    'Exits with 1 if the job does not exist, or 7 if it failed or was cancelled.';
  static override examples = ['<%= config.bin %> job watch 12'];
  static override args = {
    id: idArg({ required: true, description: 'Job ID' }),
  };

  async run(): Promise<void> {
    const { id } = this.args;
    const job = await this.withClient(async (client) =>
      this.waitForJob(client, await this.getJob(client, id)),
    );
    await this.printJob(job);
  }
}
