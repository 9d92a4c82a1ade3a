import { Flags } from '@oclif/core';
import { idArg } from '../../src/cli/client-command.js';
import { dryRunFlag, JobCommand, noWaitFlag } from '../../src/cli/job-command.js';

export default class NodeDrain extends JobCommand<typeof NodeDrain> {
  static override summary = 'Move all replicas off a node and stop assigning it new ones';
  static override description =
    'Shards stay available throughout. Once the job is done, the node is safe to stop. ' +
    'Exits with 1 if the node does not exist, or 7 if no ' +
    'other node can take one of its replicas.';

  static override examples = [
    '<%= config.bin %> node drain 2',
    '<%= config.bin %> node drain 2 --undo',
  ];

  static override args = {
    node: idArg({ required: true, description: 'Node ID' }),
  };

  static override flags = {
    ...noWaitFlag,
    ...dryRunFlag,
    undo: Flags.boolean({
      description: 'Let a draining or drained node receive replicas again',
      exclusive: ['no-wait', 'dry-run'],
    }),
  };

  async run(): Promise<void> {
    const { node } = this.args;
    if (this.flags.undo) {
      await this.withClient((client) => client.admin.undrainNode(node));
      await this.print(
        { node, serves: true },
        { text: () => `node ${node} accepts replicas again` },
      );
      return;
    }
    await this.runJob({ kind: 'drain', node }, () => `node ${node} is drained`);
  }
}
