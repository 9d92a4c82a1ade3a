/**
 * A command that talks to a cluster: finds its endpoints, connects, and closes again whatever
 * happens. The client and gRPC load inside `withClient` only.
 */
import { Args, type Command, Flags } from '@oclif/core';
import type { Client } from '../client/client.js';
import type { ConnectOptions } from '../client/types.js';
import { RkvError } from '../common/errors.js';
import { mustMs } from '../config/units.js';
import { type EndpointFlags, namedBy, resolveEndpoints } from '../launcher/endpoints.js';
import { BaseCommand } from './base-command.js';

/** A time of at least 1 ms, or none at all: `5s`, `200ms`; a bare number is seconds. */
function parseTime(name: string, text: string, orNone = false): number {
  const ms = mustMs(name, text, 's');
  if (ms >= 1 || (orNone && ms === 0)) return ms;
  throw new RkvError('USAGE', `${name}: '${text}' is no time above zero`);
}

export const durationFlag = Flags.custom<number, { readonly orNone?: boolean }>({
  helpValue: '<time>',
  parse: async (text, _context, options) =>
    parseTime(`--${options.name}`, text, options.orNone === true),
});

export const timeArg = Args.custom<number>({
  parse: async (text, _context, options) => parseTime(options.name ?? 'time', text),
});

/** The number of a shard, node or job; `min`: 0 where the meta group is one of them. */
export const numberArg = Args.custom<number, { readonly min?: number }>({
  parse: async (text, _context, { name, min = 1 }) => {
    const number = /^\d+$/.test(text) ? Number(text) : Number.NaN;
    if (Number.isSafeInteger(number) && number >= min) return number;
    throw new RkvError('USAGE', `${name}: '${text}' is no whole number from ${min} on`);
  },
});

export const clusterFlags = {
  endpoints: Flags.string({
    description: 'host:port,… of any nodes [env: RKV_ENDPOINTS]',
    helpGroup: 'CLUSTER',
  }),
  cluster: Flags.string({
    description: 'name of a local cluster [env: RKV_CLUSTER]',
    helpGroup: 'CLUSTER',
  }),
  timeout: durationFlag({
    description: 'how long to wait for an answer',
    default: 5000,
    defaultHelp: async () => '5s',
    helpGroup: 'CLUSTER',
  }),
};

export abstract class ClientCommand<T extends typeof Command> extends BaseCommand<T> {
  static override baseFlags = { ...BaseCommand.baseFlags, ...clusterFlags };

  protected get timeoutMs(): number {
    return (this.flags as { readonly timeout: number }).timeout;
  }

  /** The addresses these flags lead to. */
  protected endpoints(): Promise<string[]> {
    return resolveEndpoints(this.flags as EndpointFlags);
  }

  /** What this kind of command wants of its connection. */
  protected connectOptions(): Partial<ConnectOptions> {
    return {};
  }

  protected async withClient<R>(use: (client: Client) => Promise<R>): Promise<R> {
    const [{ connect }, endpoints] = await Promise.all([
      import('../client/connect.js'),
      this.endpoints(),
    ]);
    const client = await connect({
      endpoints,
      timeoutMs: this.timeoutMs,
      ...this.connectOptions(),
    }).catch((thrown) => this.#notThere(thrown));
    try {
      return await use(client);
    } finally {
      await client.close();
    }
  }

  /** Where somebody has named the nodes, a new cluster is no help. */
  #notThere(thrown: unknown): never {
    const given = namedBy(this.flags as EndpointFlags);
    if (given === null || !(thrown instanceof RkvError) || thrown.code !== 'UNREACHABLE') {
      throw thrown;
    }
    const hint = `other nodes of the cluster in ${given.source}`;
    throw new RkvError(thrown.code, thrown.message, { ...thrown.details, hint });
  }
}
