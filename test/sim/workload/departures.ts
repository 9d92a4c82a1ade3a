/** Redis clients that leave a node with unfinished commands, none of them on another client's keys. */
import { encodeCommand } from '../../redis/support/encode-command.js';
import type { Cluster } from '../cluster.js';
import { openRedisPort } from '../node/redis-port.js';
import type { SimNode } from '../node/sim-node.js';
import type { Command } from './pipelines.js';

/** More commands than the write fence examines at once. */
const BACKLOG = 12_000;
/** Small limits make a backlog last for many probes, as a larger one would with the defaults. */
const LIMITS = { inFlight: 32, unsentBytes: 1024 };
/** A half-closed client's socket closes after this time, unless the node has closed it. */
const LINGER_MS = 8_000;

interface Departure {
  readonly kind: string;
  readonly command: Command;
  readonly count: number;
  readonly halfCloses: boolean;
}

export const DEPARTURES: readonly Departure[] = [
  { kind: 'send and close', command: ['INCR', 'departed:count'], count: 1, halfCloses: false },
  {
    kind: 'half-closed reader',
    command: ['GET', 'departed:read'],
    count: BACKLOG,
    halfCloses: true,
  },
  {
    kind: 'dead loader',
    command: ['SET', 'departed:load', 'v'],
    count: BACKLOG,
    halfCloses: false,
  },
];

/** Sends the commands and leaves, without reading any reply. */
export function depart({ timeline, coverage }: Cluster, node: SimNode, departure: Departure): void {
  const { kind, command, count, halfCloses } = departure;
  const { process, resp } = node.running!;
  timeline.log(`a client leaves node ${node.id}: ${kind}`);
  coverage.hitKind('departure', kind);
  let isClosed = false;
  const close = (): void => {
    if (!isClosed) process.defer(() => connection.onClose());
    isClosed = true;
  };
  const socket = {
    writableLength: 0,
    write(chunk: Buffer) {
      this.writableLength += chunk.length;
    },
    destroy: close,
    destroySoon: close,
  };
  const port = openRedisPort({ ...resp!, limits: { ...resp!.limits, ...LIMITS } });
  const connection = port(() => undefined, undefined, 'standalone', socket);
  connection.onData(Buffer.concat(Array(count).fill(encodeCommand(command))));
  if (halfCloses) connection.onEnd();
  process.schedule(halfCloses ? LINGER_MS : 0, 'close', close);
}
