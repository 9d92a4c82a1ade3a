/** Tests how the Redis workload client classifies replies, errors and timeouts. */
import { once } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';
import { afterEach, describe, expect, it } from 'vitest';
import { RkvError, toRkvError } from '../../../src/common/errors.js';
import { createPrng } from '../../../src/common/prng.js';
import type { ClusterView } from '../../../src/launcher/view.js';
import {
  OperationGenerator,
  type WorkloadOperation,
} from '../../../src/test-tools/chaos/operations.js';
import { RedisWorkloadClient } from '../../../src/test-tools/chaos/redis-client.js';
import { redisAddresses } from '../../../src/test-tools/chaos/run.js';
import { Workload } from '../../../src/test-tools/chaos/workload.js';
import type { WorkloadClient } from '../../../src/test-tools/chaos/workload-client.js';
import type { HistoryOp } from '../../../src/test-tools/verify/history.js';

/** Raw reply by command name. `close` drops the connection and `silence` sends nothing. */
type Script = Readonly<Record<string, string>>;

const cleanups: (() => void)[] = [];
afterEach(() => {
  for (const cleanup of cleanups.splice(0)) cleanup();
});

const HANDSHAKE: Script = { HELLO: '%0\r\n' };

/** Parses RESP commands, assuming that each arrives in one chunk. */
function parseCommands(text: string): string[][] {
  return text
    .split(/(?=\*\d+\r\n\$)/)
    .map((command) => command.split('\r\n').filter((_, at) => at > 0 && at % 2 === 0));
}

class FakeRespServer {
  readonly received: string[] = [];
  readonly #server: Server;
  script: Script;

  constructor(script: Script) {
    this.script = { ...HANDSHAKE, ...script };
    this.#server = createServer((socket) => this.#onSocket(socket));
    cleanups.push(() => this.#server.close());
  }

  async listen(): Promise<string> {
    this.#server.listen(0, '127.0.0.1');
    await once(this.#server, 'listening');
    return `127.0.0.1:${(this.#server.address() as { port: number }).port}`;
  }

  #onSocket(socket: Socket): void {
    cleanups.push(() => socket.destroy());
    socket.on('error', () => undefined);
    socket.on('data', (bytes: Buffer) => {
      for (const args of parseCommands(bytes.toString('latin1'))) {
        this.received.push(args.join(' '));
        const reply = this.script[args[0]?.toUpperCase() ?? ''] ?? '+OK\r\n';
        if (reply === 'close') {
          socket.destroy();
          return;
        }
        if (reply !== 'silence') socket.write(reply, 'latin1');
      }
    });
  }
}

async function connectToFake(
  script: Script,
  timeoutMs = 2_000,
): Promise<[WorkloadClient, FakeRespServer]> {
  const server = new FakeRespServer(script);
  const address = await server.listen();
  const client = new RedisWorkloadClient([address], 1, timeoutMs);
  cleanups.push(() => client.close());
  return [client, server];
}

const SET: WorkloadOperation = { op: 'set', key: 'k', args: ['v'] };
const CAS: WorkloadOperation = { op: 'cas', key: 'k', args: ['old', 'new'] };
const GET: WorkloadOperation = { op: 'get', key: 'k', args: [], isFollowerRead: false };
const FOUND = { WATCH: '+OK\r\n', GET: '$3\r\nold\r\n', MULTI: '+OK\r\n', SET: '+QUEUED\r\n' };

/** Returns the result, or `<kind> <code>` on error. */
async function outcome(client: WorkloadClient, next: WorkloadOperation): Promise<unknown> {
  try {
    return await client.execute(next);
  } catch (error) {
    const { kind, code } = toRkvError(error);
    return `${kind} ${code}`;
  }
}

describe('one command', () => {
  it.each<[WorkloadOperation, Script, unknown]>([
    [SET, { SET: '+OK\r\n' }, { applied: true }],
    [SET, { SET: '-CLUSTERDOWN no leader; nothing was changed\r\n' }, 'refused NO_LEADER'],
    [SET, { SET: '-TRYAGAIN later\r\n' }, 'refused NOT_READY'],
    [SET, { SET: '-OOM disk\r\n' }, 'refused FULL'],
    [SET, { SET: '-UNKNOWNOUTCOME may be\r\n' }, 'unknown OUTCOME_UNKNOWN'],
    // A generic error does not guarantee that the write was not applied.
    [SET, { SET: '-ERR what\r\n' }, 'unknown OUTCOME_UNKNOWN'],
    [SET, { SET: ':7\r\n' }, 'unknown OUTCOME_UNKNOWN'],
    [SET, { SET: 'HTTP/1.1 400\r\n' }, 'unknown OUTCOME_UNKNOWN'],
    [SET, { SET: 'close' }, 'unknown OUTCOME_UNKNOWN'],
    [SET, { HELLO: 'close' }, 'refused UNREACHABLE'],
    [GET, { GET: '$-1\r\n' }, { value: null }],
    [GET, { GET: '$2\r\n\xff1\r\n' }, { value: '\xff1' }],
    [
      { op: 'incr', key: 'k', args: ['3'] },
      { INCRBY: ':9007199254740993\r\n' },
      { value: '9007199254740993' },
    ],
    [{ op: 'append', key: 'k', args: ['x'] }, { APPEND: ':4\r\n' }, { length: 4 }],
    [{ op: 'del', key: 'k', args: [] }, { DEL: ':0\r\n' }, { applied: false }],
    [CAS, { SET: '$-1\r\n' }, { applied: false }],
    [CAS, { SET: '+OK\r\n' }, { applied: true }],
  ])('%j %j', async (next, script, expected) => {
    const [client] = await connectToFake(script);
    expect(await outcome(client, next)).toEqual(expected);
  });

  it('that times out has an unknown outcome and forces a reconnect', async () => {
    const [client, server] = await connectToFake({ SET: 'silence' }, 500);
    expect(await outcome(client, SET)).toBe('unknown OUTCOME_UNKNOWN');
    server.script = { ...server.script, GET: '$1\r\nx\r\n' };
    expect(await outcome(client, GET)).toEqual({ value: 'x' });
    expect(server.received.filter((args) => args.startsWith('hello'))).toHaveLength(2);
  });
});

describe('every second compare-and-set uses WATCH', () => {
  async function second(script: Script): Promise<[unknown, FakeRespServer, WorkloadClient]> {
    const [client, server] = await connectToFake({ SET: '$-1\r\n' });
    await client.execute(CAS);
    expect(server.received.at(-1)).toBe('SET k new IFEQ old');
    server.script = { ...HANDSHAKE, ...script };
    return [await outcome(client, CAS), server, client];
  }

  it.each<[string, Script, unknown]>([
    ['done', { ...FOUND, EXEC: '*1\r\n+OK\r\n' }, { applied: true }],
    ['concurrent write', { ...FOUND, EXEC: '*-1\r\n' }, { applied: false }],
    ['concurrent write, RESP3', { ...FOUND, EXEC: '_\r\n' }, { applied: false }],
    ['refused', { ...FOUND, EXEC: '-TRYAGAIN later\r\n' }, 'refused NOT_READY'],
    ['aborted', { ...FOUND, EXEC: '-EXECABORT no\r\n' }, 'refused NOT_READY'],
    ['unknown', { ...FOUND, EXEC: '-UNKNOWNOUTCOME may be\r\n' }, 'unknown OUTCOME_UNKNOWN'],
    ['closed at EXEC', { ...FOUND, EXEC: 'close' }, 'unknown OUTCOME_UNKNOWN'],
    ['closed before', { ...FOUND, WATCH: 'close' }, 'refused UNREACHABLE'],
    ['read refused', { ...FOUND, GET: '-CLUSTERDOWN no\r\n' }, 'refused NO_LEADER'],
    ['another value', { ...FOUND, GET: '$1\r\nx\r\n' }, { applied: false }],
    ['no value', { ...FOUND, GET: '_\r\n' }, { applied: false }],
  ])('%s', async (_title, script, expected) => {
    const [found, server] = await second(script);
    expect(found).toEqual(expected);
    const { GET: value = '', WATCH: watch } = script;
    expect(server.received.includes('MULTI')).toBe(value.includes('old') && watch !== 'close');
  });

  it('clears the watch left by a failed attempt', async () => {
    const [found, server, client] = await second({ ...FOUND, GET: '-TRYAGAIN later\r\n' });
    expect(found).toBe('refused NOT_READY');
    // The third attempt uses SET IFEQ.
    for (const _ of [3, 4]) await outcome(client, CAS);
    const watches = server.received.filter((args) => /^(UN)?WATCH|^EXEC/.test(args));
    expect(watches).toEqual(['UNWATCH', 'WATCH k', 'UNWATCH', 'WATCH k']);
  });
});

describe('connections', () => {
  it('fail over to the next node on disconnect or connection failure', async () => {
    const servers = [new FakeRespServer({}), new FakeRespServer({})];
    const nodes = await Promise.all(servers.map((server) => server.listen()));
    const gone = await new FakeRespServer({}).listen();
    for (const cleanup of cleanups.splice(-1)) cleanup();
    const client = new RedisWorkloadClient([nodes[0] ?? '', gone, nodes[1] ?? ''], 0, 2_000);
    cleanups.push(() => client.close());
    const [first, second] = servers as [FakeRespServer, FakeRespServer];
    first.script = { ...HANDSHAKE, SET: 'close' };
    expect(await outcome(client, SET)).toBe('unknown OUTCOME_UNKNOWN');
    expect(await outcome(client, SET)).toBe('refused UNREACHABLE');
    expect(await outcome(client, SET)).toEqual({ applied: true });
    expect(second.received).toEqual(['SET k v']);
  });

  it('use both RESP2 and RESP3, and never request stale reads', async () => {
    const server = new FakeRespServer({ GET: '$-1\r\n' });
    const nodes = [await server.listen()];
    for (const index of [0, 1]) {
      const client = new RedisWorkloadClient(nodes, index, 2_000);
      cleanups.push(() => client.close());
      await client.execute(GET);
      await client.execute({ ...GET, isFollowerRead: true });
    }
    expect(server.received).toEqual(['GET k', 'GET k', 'hello 3', 'GET k', 'GET k']);
  });
});

describe('redisAddresses', () => {
  const view = (redis: string | null): ClusterView => ({
    name: 'x',
    dir: '/',
    state: 'running',
    supervisor: null,
    nodes: [
      {
        id: 1,
        pid: 1,
        state: 'up',
        restarts: 0,
        lastExit: null,
        addresses: {
          grpc: null,
          redis,
          http: null,
          peer: null,
          redisCluster: redis,
          sentinel: null,
        },
        log: '',
      },
    ],
  });

  it('fails without a Redis listener, if the workload needs one', () => {
    expect(redisAddresses(view('127.0.0.1:1'), 'redis')).toEqual(['127.0.0.1:1']);
    expect(redisAddresses(view(null), 'grpc')).toEqual([]);
    expect(() => redisAddresses(view(null), 'redis')).toThrow(
      expect.objectContaining({ code: 'USAGE' }),
    );
  });
});

describe('the workload', () => {
  it('records failed reads as refused and ambiguous writes as unknown', async () => {
    const seen: HistoryOp[] = [];
    const kinds = ['OUTCOME_UNKNOWN', 'NO_LEADER', 'LIMIT'] as const;
    let calls = 0;
    const client = {
      execute: async () => {
        throw new RkvError(kinds[calls++ % kinds.length] ?? 'LIMIT', 'no');
      },
    };
    const stop = new AbortController();
    const workload = new Workload(
      [client],
      new OperationGenerator(createPrng(3), 'p:', 8),
      (op) => {
        if (seen.push(op) === 30) stop.abort();
      },
    );
    await workload.run(100_000, stop.signal);
    for (const { op, result, out } of seen) {
      const isUnknown = out.code === 'OUTCOME_UNKNOWN' && op !== 'get';
      expect([op, out.code, result]).toEqual([op, out.code, isUnknown ? 'unknown' : 'refused']);
    }
    expect(new Set(seen.map(({ result }) => result)).size).toBe(2);
  });
});
