/**
 * A RESP server with real sockets and a fake router. Requests complete manually or in a seeded
 * order, so any ordering that a test observes comes from the server.
 */

import type { RoutedResponse, Router } from '../../../../src/cluster/router/types.js';
import { toByteKey } from '../../../../src/common/bytes.js';
import { systemClock } from '../../../../src/common/clock.js';
import { parseTransaction } from '../../../../src/common/commands/exec.js';
import { formatInteger, parseInteger } from '../../../../src/common/decimal.js';
import { specByCode } from '../../../../src/common/commands/table.js';
import { RkvError } from '../../../../src/common/errors.js';
import type { Revision } from '../../../../src/common/ids.js';
import type { Reply } from '../../../../src/common/reply.js';
import type { Command, ReadMode } from '../../../../src/common/request.js';
import { startRespServer } from '../../../../src/server/resp/server.js';
import type {
  RespLimits,
  RespNodeView,
  RespServer,
  RespServerOptions,
  RespShardInfo,
} from '../../../../src/server/resp/types.js';
import { createValidator } from '../../../../src/server/validator.js';

interface Stored {
  readonly value: Uint8Array;
  readonly revision: number;
}

const NULL: Reply = { kind: 'null' };
const integer = (value: number | bigint): Reply => ({ kind: 'integer', value: BigInt(value) });

/** The subset of string commands that the server tests need. */
export class FakeStringStore {
  readonly #keys = new Map<string, Stored>();
  #revision = 0;

  run({ code, database, args }: Command): Reply {
    const name = specByCode(code)?.name;
    const at = (i: number): Uint8Array => args[i] as Uint8Array;
    const key = `${database}:${toByteKey(args[0] ?? new Uint8Array(0))}`;
    const old = this.#keys.get(key);
    const found = (text: string) => this.#keys.get(`${database}:${text}`);
    switch (name) {
      case 'get':
        return old === undefined ? NULL : this.#item(old);
      case 'set': {
        const nx = args.some((arg, i) => i > 1 && toByteKey(arg) === 'NX');
        if (!nx || old === undefined) this.#put(key, at(1));
        const previous = old?.value ?? null;
        const revision = this.#revision as Revision;
        return { kind: 'written', applied: !nx || old === undefined, revision, previous };
      }
      case 'incr': {
        const before = old === undefined ? 0n : parseInteger(old.value);
        if (before === null) return { kind: 'failed', code: 'NOT_INTEGER' };
        const value = before + (parseInteger(at(1)) ?? 0n);
        this.#put(key, formatInteger(value));
        return integer(value);
      }
      case 'append':
        this.#put(key, Buffer.concat([old?.value ?? new Uint8Array(0), at(1)]));
        return integer(this.#keys.get(key)?.value.length ?? 0);
      case 'mget': {
        const items = args.map((arg) => {
          const stored = found(toByteKey(arg));
          return stored === undefined ? NULL : this.#item(stored);
        });
        return { kind: 'list', items };
      }
      case 'mset':
        for (let i = 0; i < args.length; i += 2) {
          this.#put(`${database}:${toByteKey(at(i))}`, at(i + 1));
        }
        return integer(args.length / 2);
      case 'del':
      case 'mdel':
        return integer(
          args.filter((arg) => this.#keys.delete(`${database}:${toByteKey(arg)}`)).length,
        );
      case 'exists':
        return integer(args.filter((arg) => found(toByteKey(arg)) !== undefined).length);
      case 'object': {
        if (old === undefined) return NULL;
        const texts = ['string', 'raw'].map((text) => ({
          kind: 'bytes' as const,
          bytes: Buffer.from(text),
        }));
        const { length } = old.value;
        return { kind: 'list', items: [...texts, integer(length), integer(length + 44)] };
      }
      case 'rev': {
        const items = args.map((arg) => integer(found(toByteKey(arg))?.revision ?? 0));
        return { kind: 'list', items };
      }
      case 'exec': {
        const { watched, commands } = parseTransaction({ code, database, args });
        const changed = watched.some(
          (item) =>
            (this.#keys.get(`${item.database}:${toByteKey(item.key)}`)?.revision ?? 0) !==
            item.revision,
        );
        return changed ? NULL : { kind: 'list', items: commands.map((item) => this.run(item)) };
      }
      default:
        throw new RkvError('INTERNAL', `the fake store does not support ${name}`);
    }
  }

  #put(key: string, value: Uint8Array): void {
    // Arguments are views of the socket buffer and must be copied.
    this.#keys.set(key, { value: Buffer.from(value), revision: ++this.#revision });
  }

  #item({ value, revision }: Stored): Reply {
    return { kind: 'item', value, revision: revision as Revision, expiresAt: null };
  }
}

export interface HeldRequest {
  readonly command: Command;
  readonly name: string;
  readonly read: ReadMode;
  /** Executes the command and responds. */
  finish(): void;
  respond(respond: RoutedResponse): void;
}

/**
 * Manual completion, or a function that picks the pending request to complete in each iteration.
 */
export type CompletionOrder = 'manual' | ((waiting: number) => number);

export class FakeRouter implements Router {
  readonly strings = new FakeStringStore();
  readonly held: HeldRequest[] = [];
  executed = 0;
  maxInFlight = 0;
  readonly #completionOrder: CompletionOrder;
  #armed = false;

  constructor(completionOrder: CompletionOrder) {
    this.#completionOrder = completionOrder;
  }

  execute: Router['execute'] = ({ command, read }, done) => {
    this.executed++;
    const held: HeldRequest = {
      command,
      name: specByCode(command.code)?.name ?? '',
      read,
      finish: () => held.respond(this.strings.run(command)),
      respond: (reply) => {
        this.held.splice(this.held.indexOf(held), 1);
        done(reply);
      },
    };
    this.held.push(held);
    this.maxInFlight = Math.max(this.maxInFlight, this.held.length);
    if (this.#completionOrder !== 'manual') this.#arm(this.#completionOrder);
  };

  #arm(choose: (waiting: number) => number): void {
    if (this.#armed) return;
    this.#armed = true;
    setImmediate(() => {
      this.#armed = false;
      const chosen = this.held[choose(this.held.length)];
      chosen?.finish();
      if (this.held.length > 0) this.#arm(choose);
    });
  }
}

export interface FakeServer {
  readonly server: RespServer;
  readonly router: FakeRouter;
  readonly address: string;
  readonly clusterAddress: string;
}

/** Three shards on three nodes. Shard 3 has no leader. */
export const SHARDS: readonly RespShardInfo[] = [
  { id: 1, firstSlot: 0, lastSlot: 8191, rangeEpoch: 1, leader: 1, nodes: [1, 2, 3] },
  { id: 2, firstSlot: 8192, lastSlot: 12287, rangeEpoch: 1, leader: 2, nodes: [1, 2, 3] },
  { id: 3, firstSlot: 12288, lastSlot: 16383, rangeEpoch: 1, leader: null, nodes: [2, 3] },
];

function fakeNode(nodeId: number): RespNodeView {
  const findShard = (bucket: number): RespShardInfo | undefined =>
    SHARDS.find((shard) => shard.firstSlot <= bucket * 64 && bucket * 64 <= shard.lastSlot);
  return {
    nodeId,
    clusterId: '0123456789abcdef',
    release: '0.0.0-test',
    shards: () => SHARDS,
    nodes: () =>
      [1, 2, 3].map((id) => ({
        id,
        redis: `127.0.0.1:${7401 + 10 * id}`,
        redisCluster: id === 3 ? '0.0.0.0:7434' : `127.0.0.1:${7404 + 10 * id}`,
        host: `10.0.0.${id}`,
        alive: id !== 3,
        connectedAt: id === 2 ? 1_700_000_000_000 : null,
      })),
    leaderOf: (bucket) => findShard(bucket)?.leader ?? null,
    hasVoter: (bucket) => findShard(bucket)?.nodes.includes(nodeId) ?? false,
    status: () => Promise.reject(new RkvError('NOT_READY', 'no status in this test')),
    localStats: () => ({
      wal: { bytes: 0, writable: true },
      shards: [
        { id: 1, isLeader: true, keys: [3, 2], expires: [1, 0], bytes: 99, applied: 7, members: 3 },
      ],
      forwarded: 5,
    }),
    now: () => Date.now(),
  };
}

const quiet = { info: () => undefined, warn: () => undefined, error: () => undefined };

/** Server options for one of the three nodes. */
export const serverOptions = (router: Router, nodeId = 1): RespServerOptions => ({
  listen: '127.0.0.1:0',
  listenCluster: '127.0.0.1:0',
  router,
  validator: createValidator(),
  clock: systemClock,
  logger: quiet,
  node: fakeNode(nodeId),
  debugCommand: false,
});

export async function startFakeServer(
  completionOrder: CompletionOrder = () => 0,
  limits: Partial<RespLimits> = {},
  debugCommand = false,
): Promise<FakeServer> {
  const router = new FakeRouter(completionOrder);
  const server = await startRespServer({ ...serverOptions(router), debugCommand, limits });
  return {
    server,
    router,
    address: server.address ?? '',
    clusterAddress: server.clusterAddress ?? '',
  };
}
