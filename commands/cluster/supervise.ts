/** The background supervisor spawned by `cluster up -d`. It receives its plan over IPC. */
import { Command } from '@oclif/core';

export default class ClusterSupervise extends Command {
  static override hidden = true;
  static override summary = 'Run the supervisor of a local cluster (internal)';

  async run(): Promise<void> {
    if (process.send === undefined)
      this.error('this command is internal; use rkv cluster up -d', { exit: 2 });
    const [{ supervise }, { currentProgram }] = await Promise.all([
      import('../../src/launcher/up.js'),
      import('../../src/launcher/child.js'),
    ]);
    process.exit(await supervise(currentProgram()));
  }
}
