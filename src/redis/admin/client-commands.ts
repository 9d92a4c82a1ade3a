/**
 * Runs CLIENT LIST, KILL and UNBLOCK on the connections of this node or of the others.
 *
 * The standard port acts as one Redis server, so these commands must reach every node. Behind a load
 * balancer, BullMQ would otherwise find only some of its workers, and a connection could not unblock
 * another one of the same application.
 */

import { MAX_REPLY_BYTES } from '../../api/limits.js';
import { errorReply, NULL_ARRAY } from '../../api/reply.js';
import type { ClusterContext } from '../../cluster/context.js';
import { allNodes, fanOut } from '../../cluster/peers/fan-out.js';
import type { Messenger, RemoteCall } from '../../cluster/peers/messenger.js';
import { type Client, formatClientLine, nodeOfClient } from '../connection/client.js';

/** The filters of CLIENT LIST and CLIENT KILL. A connection must pass all that are set. */
export interface ClientSelector {
  readonly ids?: readonly number[];
  readonly skippedId?: number | undefined;
  readonly address?: string;
  readonly localAddress?: string;
  /** A client type of Redis, in lowercase. */
  readonly type?: string;
  readonly user?: string;
  readonly minAgeMs?: number;
}

export interface ClientCommand {
  readonly action: 'list' | 'kill' | 'unblock' | 'unblock-with-error';
  readonly selector: ClientSelector;
  /** The connection that sent the command. It gets its reply even if it kills itself. */
  readonly senderId: number;
}

/** One node's part of the reply. */
export interface ClientCommandResult {
  /** The number of connections that were listed, closed or unblocked. */
  readonly count: number;
  /** For `list`: a line per connection. It is cut off one byte beyond `MAX_REPLY_BYTES`. */
  readonly listing?: string;
}

const UNBLOCKED = errorReply('NOT_ALLOWED', 'UNBLOCKED client unblocked via CLIENT UNBLOCK');

function select(clients: readonly Client[], selector: ClientSelector, now: number): Client[] {
  const { skippedId, address, localAddress, type, user, minAgeMs = 0 } = selector;
  const ids = selector.ids && new Set(selector.ids);
  return clients.filter(
    (client) =>
      (ids === undefined || ids.has(client.id)) &&
      client.id !== skippedId &&
      (address === undefined || address === client.address) &&
      (localAddress === undefined || localAddress === client.localAddress) &&
      (type === undefined || type === (client.isSubscribed ? 'pubsub' : 'normal')) &&
      (user === undefined || user === client.caller.user) &&
      now - client.connectedAt >= minAgeMs,
  );
}

/**
 * Runs a command on some of this node's connections.
 *
 * @param now - The monotonic time, in milliseconds.
 */
export async function runClientCommand(
  clients: readonly Client[],
  { action, selector, senderId }: ClientCommand,
  now: number,
): Promise<ClientCommandResult> {
  const selected = select(clients, selector, now);
  switch (action) {
    case 'list': {
      const listing = selected.map((client) => `${formatClientLine(client, now)}\n`).join('');
      return { count: selected.length, listing: listing.slice(0, MAX_REPLY_BYTES + 1) };
    }
    case 'kill':
      for (const { id, control } of selected) {
        if (id === senderId) control.endWhenSent();
        else control.destroy();
      }
      return { count: selected.length };
    case 'unblock':
    case 'unblock-with-error': {
      const waiter = selected[0]?.waiter;
      const reply = action === 'unblock' ? NULL_ARRAY : UNBLOCKED;
      waiter?.cancel(reply);
      // A pop that is already in progress wins over the cancellation.
      return { count: Number((await waiter?.result) === reply) };
    }
  }
}

/** Sends client commands to the other nodes, and serves theirs. */
export class PeerClients {
  readonly #cluster: ClusterContext;
  readonly #call: RemoteCall<ClientCommand, ClientCommandResult>;

  /** @param localClients - Returns this node's connections on all Redis ports. */
  constructor(cluster: ClusterContext, messenger: Messenger, localClients: () => Client[]) {
    this.#cluster = cluster;
    this.#call = messenger.define('clientCommand', 'json', (command: ClientCommand) => {
      const dataClients = localClients().filter(({ mode }) => mode !== 'sentinel');
      return runClientCommand(dataClients, command, cluster.clock.monotonic());
    });
  }

  /** Returns the results of the other nodes, leaving out those that are down or do not respond. */
  async run(command: ClientCommand, timeoutMs: number): Promise<ClientCommandResult[]> {
    const cluster = this.#cluster;
    const owners = command.selector.ids && new Set(command.selector.ids.map(nodeOfClient));
    const peers = allNodes(cluster).filter(
      (node) => node !== cluster.node && (owners === undefined || owners.has(node)),
    );
    return (await fanOut(cluster, this.#call, command, timeoutMs, peers)).responses;
  }
}
