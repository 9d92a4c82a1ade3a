/** Tests how the Redis workload client classifies replies, errors and timeouts. */
import { once } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';
import { afterEach, describe, expect, it } from 'vitest';
import { RkvError, toRkvError } from '../../../src/common/errors.js';
import type { ClusterView } from '../../../src/launcher/view.js';
import { createWorkloadClients } from '../../../src/tools/chaos/create-clients.js';
import type { WorkloadOperation } from '../../../src/tools/chaos/operations.js';
import { RedisWorkloadClient } from '../../../src/tools/chaos/redis-client.js';
import { Workload } from '../../../src/tools/chaos/workload.js';
import type { WorkloadClient } from '../../../src/tools/chaos/workload-client.js';
import type { HistoryOp } from '../../../src/tools/verify/history.js';

/** Raw reply by command name. `close` drops the connection and `silence` sends nothing. */
type Script = Readonly<Record<string, string>>;

const ends: (() => void)[] = [];
afterEach(() => {
  for (const end of ends.splice(0)) end();
});

const GREETING: Script = { HELLO: '+OK\r\n' };

/** Parses RESP commands, assuming that each arrives in one chunk. */
function wordsOf(text: string): string[][] {
  return text
    .split(/(?=\*\d+\r\n\$)/)
    .map((one) => one.split('\r\n').filter((_, at) => at > 0 && at % 2 === 0));
}

class FakeDoor {
  readonly asked: string[] = [];
  readonly #server: Server;
  script: Script;

  constructor(script: Script) {
    this.script = { ...GREETING, ...script };
    this.#server = createServer((socket) => this.#onSocket(socket));
    ends.push(() => this.#server.close());
  }

  async listen(): Promise<string> {
    this.#server.listen(0, '127.0.0.1');
    await once(this.#server, 'listening');
    return `127.0.0.1:${(this.#server.address() as { port: number }).port}`;
  }

  #onSocket(socket: Socket): void {
    ends.push(() => socket.destroy());
    socket.on('error', () => undefined);
    socket.on('data', (bytes: Buffer) => {
      for (const words of wordsOf(bytes.toString('latin1'))) {
        this.asked.push(words.join(' '));
        const reply = this.script[words[0] ?? ''] ?? '+OK\r\n';
        if (reply === 'close') {
          socket.destroy();
          return;
        }
        if (reply !== 'silence') socket.write(reply, 'latin1');
      }
    });
  }
}

async function callerOn(script: Script, timeoutMs = 2_000): Promise<[WorkloadClient, FakeDoor]> {
  const door = new FakeDoor(script);
  const address = await door.listen();
  const caller = new RedisWorkloadClient([address], 0, timeoutMs);
  ends.push(() => caller.close());
  return [caller, door];
}

const SET: WorkloadOperation = { op: 'set', key: 'k', args: ['v'] };
const CAS: WorkloadOperation = { op: 'cas', key: 'k', args: ['old', 'new'] };
const GET: WorkloadOperation = { op: 'get', key: 'k', args: [], follower: false };
const FOUND = { WATCH: '+OK\r\n', GET: '$3\r\nold\r\n', MULTI: '+OK\r\n', SET: '+QUEUED\r\n' };

/** Returns the result, or `<kind> <code>` on error. */
async function outcome(caller: WorkloadClient, next: WorkloadOperation): Promise<unknown> {
  try {
    return await caller.execute(next);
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
    const [caller] = await callerOn(script);
    expect(await outcome(caller, next)).toEqual(expected);
  });

  it('that times out has an unknown outcome and forces a reconnect', async () => {
    const [caller, door] = await callerOn({ SET: 'silence' }, 500);
    expect(await outcome(caller, SET)).toBe('unknown OUTCOME_UNKNOWN');
    door.script = { ...door.script, GET: '$1\r\nx\r\n' };
    expect(await outcome(caller, GET)).toEqual({ value: 'x' });
    expect(door.asked.filter((words) => words.startsWith('HELLO'))).toHaveLength(2);
  });
});

describe('every second compare-and-set uses WATCH', () => {
  async function second(script: Script): Promise<[unknown, FakeDoor, WorkloadClient]> {
    const [caller, door] = await callerOn({ SET: '$-1\r\n' });
    await caller.execute(CAS);
    expect(door.asked.at(-1)).toBe('SET k new IFEQ old');
    door.script = { ...GREETING, ...script };
    return [await outcome(caller, CAS), door, caller];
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
    const [found, door] = await second(script);
    expect(found).toEqual(expected);
    const { GET: value = '', WATCH: watch } = script;
    expect(door.asked.includes('MULTI')).toBe(value.includes('old') && watch !== 'close');
  });

  it('clears the watch left by a failed attempt', async () => {
    const [found, door, caller] = await second({ ...FOUND, GET: '-TRYAGAIN later\r\n' });
    expect(found).toBe('refused NOT_READY');
    // The third attempt uses SET IFEQ.
    for (const _ of [3, 4]) await outcome(caller, CAS);
    const watches = door.asked.filter((words) => /^(UN)?WATCH|^EXEC/.test(words));
    expect(watches).toEqual(['UNWATCH', 'WATCH k', 'UNWATCH', 'WATCH k']);
  });
});

describe('connections', () => {
  it('fail over to the next node on disconnect or connection failure', async () => {
    const doors = [new FakeDoor({}), new FakeDoor({})];
    const nodes = await Promise.all(doors.map((door) => door.listen()));
    const gone = await new FakeDoor({}).listen();
    for (const end of ends.splice(-1)) end();
    const caller = new RedisWorkloadClient([nodes[0] ?? '', gone, nodes[1] ?? ''], 0, 2_000);
    ends.push(() => caller.close());
    const [first, second] = doors as [FakeDoor, FakeDoor];
    first.script = { ...GREETING, SET: 'close' };
    expect(await outcome(caller, SET)).toBe('unknown OUTCOME_UNKNOWN');
    expect(await outcome(caller, SET)).toBe('refused UNREACHABLE');
    expect(await outcome(caller, SET)).toEqual({ applied: true });
    expect(second.asked).toEqual(['HELLO 2', 'SET k v']);
  });

  it('use both RESP2 and RESP3, and never request stale reads', async () => {
    const door = new FakeDoor({ GET: '$-1\r\n' });
    const nodes = [await door.listen()];
    for (const index of [0, 1]) {
      const caller = new RedisWorkloadClient(nodes, index, 2_000);
      ends.push(() => caller.close());
      await caller.execute(GET);
      await caller.execute({ ...GET, follower: true });
    }
    expect(door.asked).toEqual(['HELLO 2', 'GET k', 'GET k', 'HELLO 3', 'GET k', 'GET k']);
  });
});

describe('createWorkloadClients', () => {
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
        addresses: { grpc: null, redis, http: null, peer: null, redisCluster: redis },
        log: '',
      },
    ],
  });
  const settings = { connections: [], clients: 5, timeoutMs: 100 };

  it('creates the requested number, or fails without a Redis listener', () => {
    expect(createWorkloadClients('redis', { ...settings, view: view('127.0.0.1:1') })).toHaveLength(
      5,
    );
    expect(() => createWorkloadClients('redis', { ...settings, view: view(null) })).toThrow(
      expect.objectContaining({ code: 'USAGE' }),
    );
  });
});

describe('the workload', () => {
  it('records failed reads as refused and ambiguous writes as unknown', async () => {
    const seen: HistoryOp[] = [];
    const kinds = ['OUTCOME_UNKNOWN', 'NO_LEADER', 'LIMIT'] as const;
    let asked = 0;
    const caller: WorkloadClient = {
      execute: async () => {
        throw new RkvError(kinds[asked++ % kinds.length] ?? 'LIMIT', 'no');
      },
      close: () => undefined,
    };
    const workload = new Workload({
      workloadClients: [caller],
      opsPerSecond: 100_000,
      keys: 8,
      prefix: 'p:',
      seed: 3,
      nowUs: () => performance.now() * 1000,
      onDone: (op) => {
        seen.push(op);
        if (seen.length === 30) workload.stop();
      },
    });
    await workload.run();
    for (const { op, result, out } of seen) {
      const isUnknown = out.code === 'OUTCOME_UNKNOWN' && op !== 'get';
      expect([op, out.code, result]).toEqual([op, out.code, isUnknown ? 'unknown' : 'refused']);
    }
    expect(new Set(seen.map(({ result }) => result)).size).toBe(2);
  });
});
