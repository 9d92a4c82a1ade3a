/** Benchmarks use the tests' client: with ioredis, the load generator would take the servers' CPU. */
import type { Argument } from '../../test/redis/support/encode-command.js';
import { type Plain, RespClient } from '../../test/redis/support/resp-client.js';
import type { Scope } from '../lib/scope.js';

export type { RespClient };
export type CommandArgs = readonly Argument[];

export const connectResp = async (address: string, timeoutMs: number): Promise<RespClient> =>
  (await RespClient.connect(address)).failAfter(timeoutMs);

/** Opens `size` connections, which close with `scope`. */
export function connectPool(
  scope: Scope,
  address: string,
  size: number,
  timeoutMs: number,
): Promise<RespClient[]> {
  const open = async () => {
    const connection = await connectResp(address, timeoutMs);
    scope.defer(() => connection.close());
    return connection;
  };
  return Promise.all(Array.from({ length: size }, open));
}

export const isError = (reply: Plain): boolean => typeof reply === 'string' && reply[0] === '-';
