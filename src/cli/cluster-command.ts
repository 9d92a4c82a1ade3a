/** What the `cluster` commands share: which cluster they mean, and how one is shown. */
import { join } from 'node:path';
import { Args, type Command, Flags } from '@oclif/core';
import { RkvError } from '../common/errors.js';
import { DEFAULT_CLUSTER, mustBeClusterName, rkvHome } from '../launcher/home.js';
import type { ClusterName } from '../launcher/local.js';
import type { ClusterView } from '../launcher/view.js';
import { BaseCommand } from './base-command.js';
import type { Views } from './output.js';
import { DOORS, doorsOf, nearlyFullOf } from './status-view.js';

export const nameFlag = Flags.string({
  description: 'name of the local cluster [env: RKV_CLUSTER]',
  aliases: ['cluster'],
  helpGroup: 'CLUSTER',
});

export const nodeArg = Args.string({ description: 'number of the node' });

/** For a word beside the result. */
const STATUS_MS = 2000;

export abstract class ClusterCommand<T extends typeof Command> extends BaseCommand<T> {
  static override baseFlags = { ...BaseCommand.baseFlags, name: nameFlag };

  protected get cluster(): ClusterName {
    const { name } = this.flags as { readonly name?: string };
    const wanted = name ?? (process.env.RKV_CLUSTER || DEFAULT_CLUSTER);
    return { home: rkvHome(), name: mustBeClusterName(wanted) };
  }

  /** '2' or 'node-2' as a number. Throws USAGE. */
  protected nodeOf(word: string): number {
    const digits = /^(?:node-)?(\d{1,5})$/.exec(word)?.[1];
    if (digits !== undefined) return Number(digits);
    throw new RkvError('USAGE', `'${word}' is no node: a number is expected`);
  }

  protected async printView(view: ClusterView): Promise<void> {
    await this.print(view, await this.viewsOf(view));
  }

  /**
   * A cluster on nearly full disks starts and serves, so that something can be deleted; but whoever
   * has started it should know.
   */
  protected async noteFullDisks({ nodes }: ClusterView): Promise<void> {
    if (this.structured) return;
    const endpoints = nodes.flatMap(({ state, addresses: { grpc } }) =>
      state === 'up' && grpc !== null ? [grpc] : [],
    );
    const { connect } = await import('../client/connect.js');
    try {
      const client = await connect({ endpoints, timeoutMs: STATUS_MS });
      const status = await client.admin.status().finally(() => client.close());
      const full = nearlyFullOf(status.nodes);
      if (full !== null) this.note(`${full}; what makes data grow is refused`);
    } catch {
      // It has served a moment ago, and `rkv status` says what is wrong since.
    }
  }

  protected async viewsOf(view: ClusterView): Promise<Views> {
    if (process.stdout.isTTY !== true && this.format !== 'table') return {};
    const table = await this.table();
    return {
      table: () => {
        const supervisor = view.supervisor === null ? '' : `  supervisor ${view.supervisor.pid}`;
        const rows = view.nodes.map((node) => [
          node.id,
          node.state,
          node.pid,
          ...doorsOf(node.addresses),
          node.restarts,
        ]);
        return [
          `${view.name}  ${view.state}${supervisor}`,
          table(['NODE', 'STATE', 'PID', ...DOORS, 'RESTARTS'], rows),
          ...view.nodes.flatMap(lastEndOf),
          `folder  ${view.dir}`,
          // As a shell and logrotate take it.
          `logs    ${join(view.dir, 'node-*.log')}`,
        ].join('\n');
      },
    };
  }
}

function lastEndOf({ id, reason, lastExit: exit }: ClusterView['nodes'][number]): string[] {
  if (reason !== undefined) return [`node ${id}: ${reason}`];
  if (exit === null) return [];
  return [`node ${id} last ended with ${exit.signal ?? `code ${exit.code}`} at ${exit.at}`];
}
