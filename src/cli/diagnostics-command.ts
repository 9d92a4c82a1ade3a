/** What `rkv slowlog` and `rkv client` share: filters, and the report of a partial result. */
import { type Command, Flags, type Interfaces } from '@oclif/core';
import { CLIENT_TYPES, type ClientFilter, type Coverage } from '../api/diagnostics.js';
import { RkvError } from '../common/errors.js';
import { ClientCommand, durationFlag } from './client-command.js';

export const filterFlags = {
  node: Flags.integer({ min: 1, description: 'Only this node' }),
  id: Flags.integer({ min: 1, description: 'Client ID, which is unique in the cluster' }),
  address: Flags.string({ description: "The client's IP address, with or without a port" }),
  'client-name': Flags.string({ description: 'Name from CLIENT SETNAME' }),
  'client-user': Flags.string({ description: "The client's user (--user is your own login)" }),
  type: Flags.option({ options: CLIENT_TYPES, description: 'Kind of connection' })(),
  idle: durationFlag({ description: 'Minimum idle time. Makes "normal" the default --type.' }),
  age: durationFlag({ description: 'Minimum age of the connection' }),
};

export function toFilter(
  flags: Interfaces.InferredFlags<typeof filterFlags>,
  argv: string[],
): ClientFilter {
  // This alias of --cluster looks like a filter, and is ignored if endpoints are given.
  if (argv.some((arg) => /^--name(=|$)/.test(arg)))
    throw new RkvError('USAGE', '--name is ambiguous here; use --client-name or --cluster');
  const { node, id, address, type, 'client-name': name, 'client-user': user } = flags;
  return { node, id, address, name, user, type, minIdleMs: flags.idle, minAgeMs: flags.age };
}

const MAX_NAME_WIDTH = 64;

/** Shortens a name that a client chose, since the longest one sets the width of every row. */
export const nameCell = (name: string): string | null =>
  name.length > MAX_NAME_WIDTH ? `${name.slice(0, MAX_NAME_WIDTH - 1)}…` : name || null;

export abstract class DiagnosticsCommand<T extends typeof Command> extends ClientCommand<T> {
  protected async report(result: Coverage & { omitted?: number }, table: () => string) {
    await this.print(result, { table });
    if (result.omitted) this.warn(`${result.omitted} more not shown; use --limit or --node`);
    for (const node of result.unreachable) this.warn(`node ${node} did not respond`);
    if (result.unreachable.length > 0) this.setExitCode(5);
  }
}
