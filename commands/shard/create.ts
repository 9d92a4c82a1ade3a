import { Flags } from '@oclif/core';
import { dryRunFlag, JobCommand, noWaitFlag } from '../../src/cli/job-command.js';
import { parseSlots } from '../../src/cli/slots.js';

export default class ShardCreate extends JobCommand<typeof ShardCreate> {
  static override summary = 'Create a shard by splitting a slot range out of an existing one';
  static override description =
    'Prints the ID of the new shard. Exits with 2 if the range is not aligned to 64 slots, ' +
    'or 7 if it spans several shards, is already a shard, or --nodes lists fewer nodes than ' +
    'the replication factor.';

  static override examples = ['<%= config.bin %> shard create --slots 12288-13311 --nodes 1,2,3'];

  static override flags = {
    slots: Flags.string({
      required: true,
      helpValue: 'A-B',
      description: 'Inclusive slot range, aligned to multiples of 64',
    }),
    nodes: Flags.string({
      helpValue: 'NODE,…',
      description: 'Nodes to place the replicas on; an odd number (default: the current nodes)',
    }),
    ...noWaitFlag,
    ...dryRunFlag,
  };

  async run(): Promise<void> {
    const slots = parseSlots(this.flags.slots);
    const nodes = this.#parseNodes();
    await this.runJob({ kind: 'create', slots, nodes }, async (_job, client) => {
      const { shards } = await client.admin.status();
      const created = shards.find((shard) => shard.slots.join() === slots.join());
      return `${created?.id ?? ''}`;
    });
  }

  #parseNodes(): readonly number[] | null {
    const text = this.flags.nodes;
    if (text === undefined) return null;
    const nodes = text.split(',').map((arg) => (/^[1-9]\d*$/.test(arg) ? Number(arg) : 0));
    if (nodes.includes(0))
      this.usageError(`--nodes: expected comma-separated node IDs, got '${text}'`, '--nodes 1,2,3');
    if (new Set(nodes).size < nodes.length) this.usageError('--nodes: a node is listed twice');
    if (nodes.length % 2 === 0) this.usageError('--nodes: the number of nodes must be odd');
    return nodes;
  }
}
