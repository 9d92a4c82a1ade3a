/** The rules of Redis Cluster that the cluster port enforces: MOVED redirects and a single database. */

import { parseInteger } from '../../common/decimal.js';
import type { Request } from '../../kv/request.js';
import { optionToken } from '../../kv/spec/args.js';
import type { Args } from '../../kv/spec/spec.js';
import type { Slot } from '../../shard/ids.js';
import { keySlot, slotToBucket } from '../../shard/slot.js';
import type { Client, Mode } from '../connection/client.js';
import { keyIndexes, type RegisteredCommand, type RespContext } from '../registry.js';
import { advertisedEndpoint } from './topology.js';

/** Returns null if the command has no keys or spans several slots. */
function commonSlot(entry: RegisteredCommand, args: Args): Slot | null {
  if (entry.singleKeyIndex >= 0) return keySlot(args[entry.singleKeyIndex] as Uint8Array);
  const indexes = keyIndexes(entry, args);
  const first = indexes?.[0];
  if (indexes === null || first === undefined) return null;
  const slot = keySlot(args[first] as Uint8Array);
  return indexes.every((i) => keySlot(args[i] as Uint8Array) === slot) ? slot : null;
}

/**
 * Redirects cluster clients to a key's leader with MOVED. Cross-slot commands are served locally,
 * as on the standalone listener.
 *
 * Returns the MOVED error, or null to serve the command here. A client with watched keys is never
 * redirected: it would continue on another connection, whose EXEC would ignore the WATCH.
 */
export function checkRedirect(
  { node, slotMaps }: RespContext,
  client: Client,
  entry: RegisteredCommand,
  args: Args,
): string | null {
  if (client.mode === 'standalone' || client.watched !== null) return null;
  // Every node serves every shard channel.
  if (entry.spec.group === 'pubsub') return null;
  const slot = commonSlot(entry, args);
  if (slot === null) return null;
  const bucket = slotToBucket(slot);
  const leader = node.leaderOf(bucket);
  // If the leader is unknown, the router waits for one until the request's deadline.
  if (leader === null || leader === node.nodeId) return null;
  if (client.readonlyReads && !entry.writes && node.hasVoter(bucket)) return null;
  const peer = node.nodes().find((candidate) => candidate.id === leader);
  const endpoint = peer === undefined ? null : advertisedEndpoint(node, peer, client);
  if (endpoint === null) return null;
  slotMaps.onAdvertised();
  return `MOVED ${slot} ${endpoint.host}:${endpoint.port}`;
}

/** Returns an error if a cluster client targets a database other than 0. */
export function checkCrossDatabase(request: Request, mode: Mode): string | null {
  if (mode === 'standalone' || request.kind !== 'command') return null;
  const { name, args } = request;
  if (name === 'move') return 'ERR MOVE is not allowed in cluster mode';
  if (name !== 'copy') return null;
  const database = args.findLast((_, i) => i > 2 && optionToken(args[i - 1]) === 'DB');
  if (database === undefined || (parseInteger(database) ?? 0n) === 0n) return null;
  return 'ERR Copying to another database is not allowed in cluster mode';
}
