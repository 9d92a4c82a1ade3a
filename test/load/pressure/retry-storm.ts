/**
 * A retry storm. Requests arrive at a fixed rate, whatever the cluster answers (an open loop). A client
 * that has waited for a second closes its connection and sends its request again on another one.
 */
import assert from 'node:assert/strict';
import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { MAX_CLIENTS_ERROR } from '../../../src/redis/connection/client.js';
import { RespClient } from '../../redis/support/resp-client.js';

const POOL_SIZE = 4000;
const PATIENCE_MS = 1000;
/** Opening thousands of sockets at once would take longer than their patience, before any could send. */
const MAX_SENDS_PER_TURN = 128;
/** Shared by all sockets, which bypasses their streams. The clients share the CPU with the nodes. */
const READ_BUFFER = Buffer.alloc(16 * 1024);
const CALM_RATE = 300;
/** The seconds of calm before the storm, of the storm, and of calm after it. */
const SECONDS = { before: 1, storm: 8, after: 3 };
const KEYS = Array.from({ length: 1000 }, (_, i) => `storm:${i}`);
const SCRIPT = `"for _, key in ipairs(KEYS) do redis.call('INCR', key) end return 1"`;

const randomKey = (count = KEYS.length) => KEYS[Math.floor(Math.random() * count)];
const resp = (...tokens: string[]) =>
  `*${tokens.length}\r\n${tokens.map((token) => `$${token.length}\r\n${token}\r\n`).join('')}`;
const [MULTI, EXEC] = [resp('MULTI'), resp('EXEC')];
const INCRS = KEYS.map((key) => resp('INCR', key));
const randomIncr = (keyCount: number) => INCRS[Math.floor(Math.random() * keyCount)]!;
const multiOn = (keyCount: number) => () =>
  MULTI + randomIncr(keyCount) + randomIncr(keyCount) + EXEC;
const multi = multiOn(8);
const EXEC_END = /(\*-1|:\d+\r\n:\d+|QUEUED\r\n-.*)\r\n$/;

/** Each step is a round trip: its request, and the end of its reply. Success adds `increments` to the keys. */
const LOADS = {
  incr: { increments: 1, steps: [[() => `INCR ${randomKey()}\r\n`, /\n$/]] },
  multi: { increments: 2, steps: [[multi, EXEC_END]] },
  spreadMulti: { increments: 2, steps: [[multiOn(KEYS.length), EXEC_END]] },
  watch: {
    increments: 2,
    steps: [
      [() => `WATCH ${randomKey(16)}\r\n`, /\n$/],
      [multi, EXEC_END],
    ],
  },
  script: {
    increments: 2,
    steps: [[() => `EVAL ${SCRIPT} 2 ${randomKey(8)} ${randomKey(8)}\r\n`, /\n$/]],
  },
  http: {
    increments: 1,
    steps: [
      [() => `POST /v1/increment/${randomKey()} HTTP/1.1\r\nHost: localhost\r\n\r\n`, /\}\s*$/],
    ],
  },
} as const;

/** Counts for each second. `answered` and `refused` include only replies that came in time. */
type Figures = Record<'answered' | 'refused' | 'timedOut', number[]>;

interface PooledConnection {
  readonly socket: Socket;
  step: number;
  reply: string;
}

/** @param rate - New requests per second during the storm. */
export async function retryStorm(
  { redisPorts, httpPorts }: Record<'redisPorts' | 'httpPorts', readonly number[]>,
  load: keyof typeof LOADS = 'incr',
  rate = 5000,
  { before, storm, after } = SECONDS,
): Promise<Figures> {
  const { increments, steps } = LOADS[load];
  const ports = load === 'http' ? httpPorts : redisPorts;
  const endSecond = before + storm + after;
  const zeros = () => Array<number>(endSecond + 2).fill(0);
  const figures: Figures = { answered: zeros(), refused: zeros(), timedOut: zeros() };
  const start = performance.now();
  const second = () => Math.min(endSecond + 1, Math.floor((performance.now() - start) / 1000));
  const idle: PooledConnection[] = [];
  /** The time of each request in flight, oldest first. */
  const busy = new Map<PooledConnection, number>();
  const errors = new Set<string>();
  let [opened, applied, unknown] = [0, 0, 0];

  function onData(connection: PooledConnection, chunk: string): void {
    const reply = connection.reply + chunk;
    // A closed connection counts toward a node's limit until its commands have been run or refused.
    // So the storm can reach that limit with fewer open connections, if `ulimit -n` has lowered it.
    if (reply === `-${MAX_CLIENTS_ERROR}\r\n`) {
      figures.refused[second()]!++;
      busy.delete(connection);
      connection.socket.destroy();
      return;
    }
    const isComplete = steps[connection.step]![1].test(reply);
    connection.reply = isComplete ? '' : reply;
    if (!isComplete) return;
    const next = steps[++connection.step];
    if (/^(-TRYAGAIN|HTTP.1.1 503)/m.test(reply)) figures.refused[second()]!++;
    else if (/^(-|HTTP.1.1 [^2])/m.test(reply)) errors.add(reply);
    else if (next !== undefined) {
      connection.socket.write(next[0]());
      return;
    } else {
      figures.answered[second()]!++;
      if (!reply.includes('*-1')) applied++;
    }
    busy.delete(connection);
    idle.push(connection);
  }

  function open(): PooledConnection {
    const callback = (bytes: number): boolean => {
      onData(connection, READ_BUFFER.toString('latin1', 0, bytes));
      return true;
    };
    const port = ports[opened++ % ports.length]!;
    const socket = connect({ port, host: '127.0.0.1', onread: { buffer: READ_BUFFER, callback } });
    const connection = { socket, step: 0, reply: '' };
    socket.on('error', ({ message }) => errors.add(message));
    return connection;
  }

  function send(): void {
    const connection = idle.pop() ?? open();
    busy.set(connection, performance.now());
    connection.step = 0;
    connection.socket.write(steps[0][0]());
  }

  for (let due = 0, last = start; second() < endSecond || busy.size > 0; await sleep(5)) {
    const now = performance.now();
    const isOver = second() >= endSecond;
    const isStorm = second() >= before && second() < before + storm;
    due += ((now - last) / 1000) * (isStorm ? rate : CALM_RATE);
    last = now;
    for (const [connection, sentAt] of busy) {
      if (now - sentAt < PATIENCE_MS) break;
      busy.delete(connection);
      connection.socket.destroy();
      figures.timedOut[second()]!++;
      unknown++;
      due++;
    }
    due = Math.min(due, POOL_SIZE - busy.size);
    for (let sent = 0; due >= 1 && sent < MAX_SENDS_PER_TURN && !isOver; sent++, due--) send();
  }
  for (const { socket } of idle) socket.destroy();

  const client = (await RespClient.connect(`127.0.0.1:${redisPorts[0]}`)).failAfter(60_000);
  let values: unknown[];
  let total = 0;
  do {
    values = await client.pipeline(KEYS.map((key) => ['GETDEL', key]));
    for (const value of values) total += Number(value) || 0;
  } while (values.some((value) => value !== null));
  client.close();
  assert.deepEqual([...errors], []);
  assert(total >= applied * increments, 'an acknowledged write was lost');
  assert(total <= (applied + unknown) * increments, 'a refused write was applied');
  return figures;
}
