import { idArg } from '../../src/cli/client-command.js';
import { dryRunFlag, JobCommand, noWaitFlag } from '../../src/cli/job-command.js';
import type { Client } from '../../src/client/client.js';

export default class NodeReplace extends JobCommand<typeof NodeReplace> {
  static override summary = 'Rebuild a node that has lost its data';
  static override description =
    "Copies the node's replicas from the other nodes. In a local cluster, restarts the node " +
    'with an empty data directory; otherwise prints the command to start it. Exits with 1 if ' +
    'the node does not exist, 5 if one of its shards has no quorum, or 7 if it is up or held ' +
    'the only replica of a shard.';

  static override examples = ['<%= config.bin %> node replace 3'];
  static override args = {
    node: idArg({ required: true, description: 'Node ID' }),
  };

  static override flags = { ...noWaitFlag, ...dryRunFlag };

  async run(): Promise<void> {
    const { node } = this.args;
    await this.runJob(
      { kind: 'replace', node },
      () => `node ${node} is back with all its replicas`,
      (client, job) => this.#startReplacement(client, node, job.id),
    );
  }

  /** Called once the job exists, at which point the cluster admits the node with an empty disk. */
  async #startReplacement(client: Client, node: number, job: number): Promise<void> {
    const status = await client.admin.status();
    const { nodes } = status;
    if (nodes.find(({ id }) => id === node)?.state === 'up') return;
    const { callSupervisorOfNode } = await import('../../src/launcher/operations.js');
    if (await callSupervisorOfNode(status, { op: 'replace', node, job })) return;
    const peerAddresses = nodes.flatMap(({ id, addresses }) =>
      id === node || addresses.peer === null ? [] : [addresses.peer],
    );
    this.warn(
      `start node ${node} on an empty data directory: ` +
        `rkv serve --node-id ${node} --join ${peerAddresses.join(',')} …`,
    );
  }
}
