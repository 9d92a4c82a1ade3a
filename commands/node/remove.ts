import type { ClusterStatus } from '../../src/api/status.js';
import { idArg } from '../../src/cli/client-command.js';
import { catchNotFound, JobCommand, noWaitFlag } from '../../src/cli/job-command.js';
import { waitForLeaders } from '../../src/cli/shard-wait.js';
import type { Client } from '../../src/client/client.js';

export default class NodeRemove extends JobCommand<typeof NodeRemove> {
  static override summary = 'Permanently remove a node from the cluster';
  static override description =
    'Drains the node first, even if it is down. Its ID cannot be reused. In a local cluster, ' +
    'also stops the process and deletes its data directory. --no-wait only starts the drain; ' +
    'run the command again to finish. Exits with 1 if the node does not exist, or 7 if no ' +
    'other node can take one of its replicas.';

  static override examples = ['<%= config.bin %> node remove 2'];
  static override args = {
    node: idArg({ required: true, description: 'Node ID' }),
  };

  static override flags = { ...noWaitFlag };

  async run(): Promise<void> {
    const { node } = this.args;
    if (this.flags['no-wait']) {
      await this.runJob({ kind: 'drain', node }, () => '');
      this.warn(`node ${node} is still a member; when the job is done: rkv node remove ${node}`);
      return;
    }
    const { status, notFound } = await this.withClient((client) => this.#remove(client, node));
    const { callSupervisorOfNode } = await import('../../src/launcher/operations.js');
    // Clean up even if the node is no longer a member: an earlier removal may have left its process
    // and directory behind.
    const wasLocal = await callSupervisorOfNode(status, { op: 'forget', node });
    if (notFound !== null && !wasLocal) throw notFound;
    await this.print({ node, removed: true }, { text: () => `node ${node} is removed` });
  }

  /** Drains and removes the node. Sets `notFound` if it is not a member. */
  async #remove(client: Client, node: number): Promise<Removal> {
    const drain = await client.admin.startJob({ kind: 'drain', node }).catch(catchNotFound);
    if (drain instanceof Error) return { status: await client.admin.status(), notFound: drain };
    await this.waitForJob(client, drain, `rkv node remove ${node}`);
    const status = await client.admin.status();
    // Send the request to another node, because the removed node exits before it can reply.
    const other = status.nodes.find(({ id, state }) => id !== node && state === 'up');
    const options = other === undefined ? {} : { node: other.id };
    await client.admin.removeNode(node, options);
    await waitForLeaders(client, [status.meta.id], options);
    return { status, notFound: null };
  }
}

interface Removal {
  readonly status: ClusterStatus;
  readonly notFound: Error | null;
}
