import { Flags } from '@oclif/core';
import { drainSurplusNodes, releaseSurplusNodes, resizeCommand } from '../../src/api/resize.js';
import { isTransient, retryFor } from '../../src/api/retry.js';
import { durationFlag, idArg } from '../../src/cli/client-command.js';
import { JobCommand } from '../../src/cli/job-command.js';
import type { Client } from '../../src/client/client.js';
import type { RkvError } from '../../src/common/errors.js';

const RETRY_MS = 500;
/** Shorter waits, as for an election, need no explanation. */
const FAILURES_BEFORE_NOTE = 4;

export default class NodeResize extends JobCommand<typeof NodeResize> {
  static override summary = 'Keep the nodes up to an ordinal, and drain and remove the others';
  static override description =
    'For nodes started with --ordinal. Run it with --drain-only before you stop the surplus ' +
    'nodes, and without it afterward. Of the nodes that stay, those that an earlier resize has ' +
    'drained return to service. Safe to repeat. Exits with 7 and changes nothing if too few ' +
    'nodes would remain, or if the nodes have no ordinals. It starts no nodes: if the cluster ' +
    'has fewer than COUNT, it waits for the others to join, and fails if they do not.';

  static override examples = [
    '<%= config.bin %> node resize 3 --drain-only',
    '<%= config.bin %> node resize 3',
  ];

  static override args = {
    count: idArg({ required: true, description: 'Highest ordinal to keep' }),
  };

  static override flags = {
    'drain-only': Flags.boolean({ description: 'Return once the surplus nodes can be stopped' }),
    wait: durationFlag({
      description: 'How long to wait for the cluster to respond, and for nodes to join or stop',
      default: 300_000,
      defaultHelp: async () => '5m',
    }),
  };

  async run(): Promise<void> {
    const request = { count: this.args.count, drainOnly: this.flags['drain-only'] };
    const { nodes, notes } = await this.#retry(async (client) => {
      const started = await drainSurplusNodes(client.admin, request);
      for (const job of started.jobs) await this.waitForJob(client, job, resizeCommand(request));
      return started;
    });
    for (const note of notes) this.warn(note);
    await this.#retry(({ admin }) => releaseSurplusNodes(admin, request));
    const removed = !request.drainOnly;
    const outcome = `${removed ? 'removed' : 'drained'} nodes: ${nodes.join(', ') || 'none'}`;
    await this.print({ nodes, removed, notes }, { text: () => outcome });
  }

  /** Every step is idempotent, so it can also be repeated if its outcome is unknown. */
  #retry<T>(step: (client: Client) => Promise<T>): Promise<T> {
    const shouldRetry = (error: RkvError, failures: number): boolean => {
      if (!isTransient(error)) return false;
      if (failures === FAILURES_BEFORE_NOTE) this.warn(`waiting: ${error.message}`, error.code);
      return true;
    };
    return retryFor(this.flags.wait, RETRY_MS, shouldRetry, () => this.withClient(step));
  }
}
