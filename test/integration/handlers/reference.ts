/** Runs commands on the in-memory keyspace and on Redis, for comparison in RESP3. */
import { afterAll, beforeAll, beforeEach } from 'vitest';
import { inProtocol, isArrayReply, type Reply } from '../../../src/api/reply.js';
import { toByteKey } from '../../../src/common/bytes.js';
import { formatDouble } from '../../../src/common/double.js';
import type { EpochMs } from '../../../src/common/time.js';
import { findSpec } from '../../../src/kv/commands/table.js';
import { command, longBudget, MemoryKeyspace } from '../../kv/support/memory-keyspace.js';
import { RawClient, type Tokens } from '../../redis/differential/raw-client.js';
import { RedisServer } from '../../redis/differential/server.js';

function toResp3(reply: Reply): string {
  if (reply === null) return '_\r\n';
  if (typeof reply === 'string') return `+${reply}\r\n`;
  if (typeof reply === 'boolean') return reply ? '#t\r\n' : '#f\r\n';
  if (typeof reply !== 'object') return `:${reply}\r\n`;
  if (reply instanceof Uint8Array) return `$${reply.length}\r\n${toByteKey(reply)}\r\n`;
  if (isArrayReply(reply)) return `*${reply.length}\r\n${reply.map(toResp3).join('')}`;
  if (reply.kind === 'null-array') return toResp3(null);
  if (reply.kind === 'error') return `-${reply.text}\r\n`;
  if (reply.kind === 'by-protocol') return toResp3(inProtocol(reply, 3));
  if (reply.kind === 'double') return `,${formatDouble(reply.value)}\r\n`;
  const header = reply.kind === 'set' ? `~${reply.items.length}` : `%${reply.items.length / 2}`;
  return `${header}\r\n${reply.items.map(toResp3).join('')}`;
}

/** Both sides are empty at the start of each test, and return raw replies. */
export function useReference(program?: string): {
  ours(tokens: Tokens): string;
  theirs(tokens: Tokens): Promise<string>;
  reset(): Promise<void>;
} {
  let server: RedisServer;
  let client: RawClient;
  let keyspace: MemoryKeyspace;
  const reset = async (): Promise<void> => {
    keyspace = new MemoryKeyspace();
    keyspace.now = Date.now() as EpochMs;
    keyspace.budget = longBudget();
    await client.call(['FLUSHALL']);
  };
  beforeAll(async () => {
    server = await RedisServer.start(['--sanitize-dump-payload', 'yes'], program);
    client = await RawClient.connect(server.port, 3);
  });
  beforeEach(reset);
  afterAll(async () => {
    client.close();
    await server.stop();
  });
  return {
    reset,
    theirs: (tokens) => client.call(tokens),
    ours([name = '', ...args]) {
      const fullName = findSpec(name.toLowerCase()) ? name : `${name}|${args.shift()}`;
      return toResp3(keyspace.execute(command(fullName, ...args)));
    },
  };
}
