import { idArg } from '../../src/cli/client-command.js';
import { JobCommand } from '../../src/cli/job-command.js';

export default class JobCancel extends JobCommand<typeof JobCancel> {
  static override summary = 'Cancel a job';
  static override description =
    'Rolls back the step in progress and keeps completed steps. Exits with 1 if the job does ' +
    'not exist, or 7 if it has finished or can no longer be cancelled.';
  static override examples = ['<%= config.bin %> job cancel 12'];
  static override args = {
    id: idArg({ required: true, description: 'Job ID' }),
  };

  async run(): Promise<void> {
    const { id } = this.args;
    await this.printJob(await this.withClient((client) => client.admin.cancelJob(id)));
  }
}
