/**
 * What a node takes from the machine it runs on: time, chance, files, peers, a door for clients.
 * `systemEnvironment` is the real one; the simulator brings one of its own and runs the very same
 * node in it (docs/simulation.md).
 */
import { randomBytes, randomInt } from 'node:crypto';
import { join } from 'node:path';
import { type Clock, systemClock } from '../../common/clock.js';
import type { GroupId } from '../../common/ids.js';
import type { Options } from '../../config/options.js';
import type { StateMachine } from '../../kv/types.js';
import type { TraceEvent } from '../../raft/types.js';
import type { RaftStore } from '../../raftstore/raft-store.js';
import { type GrpcTransport, openGrpcTransport } from '../../rpc/transport/grpc-transport.js';
import { resolveAddresses, sendPreJoin } from '../../rpc/transport/pre-join.js';
import type { GrpcTransportOptions } from '../../rpc/transport/types.js';
import { openLevelStore } from '../../storage/engine/level-store.js';
import { openMemoryStore } from '../../storage/engine/memory-store.js';
import type { OrderedStore } from '../../storage/engine/ordered-store.js';
import { type LogFs, nodeLogFs } from '../../storage/wal/fs.js';
import type { Log } from '../../storage/wal/log.js';
import { nodeSpaceFs, type SpaceFs } from '../../storage/wal/space.js';
import { startGrpcDoor } from '../grpc/door.js';
import type { GrpcDoor, GrpcDoorOptions } from '../grpc/types.js';
import { startRespDoor } from '../resp/door.js';
import type { RespDoor, RespDoorOptions } from '../resp/types.js';
import { type DataDir, type OpenDataDir, openDataDir } from './identity.js';
import { mustHavePorts } from './join/doors.js';
import type { Strangers } from './join/joining.js';

/** Who looks on; each may put itself between the node and one of its parts. */
export interface Witness {
  /** What the Raft core of a group tells of itself. */
  trace(group: GroupId, event: TraceEvent): void;
  /** Before its replicas are opened. */
  host(host: RaftStore): void;
  log(log: Log): Log;
  machine(group: GroupId, machine: StateMachine): StateMachine;
}

export interface Environment {
  /** What `status` says of the process, for people who look for it. */
  readonly pid: number;
  readonly clock: Clock;
  /** A whole number from 0 to `bound` − 1. */
  random(bound: number): number;
  randomBytes(count: number): Buffer;
  openDataDir(request: OpenDataDir): Promise<DataDir>;
  /** The disk under the log, and the room left on it. */
  readonly files: LogFs;
  readonly space: SpaceFs;
  /** The ordered store of a data directory. */
  openStore(dir: string, options: Options): Promise<OrderedStore>;
  openTransport(options: GrpcTransportOptions): Promise<GrpcTransport>;
  /** Tries the ports of all doors. Absent: on this machine nobody else could have them. */
  mustHavePorts?(options: Options): Promise<void>;
  /** The way to peer doors for a node that is no peer yet. */
  readonly strangers: Strangers;
  openDoor(options: GrpcDoorOptions): Promise<GrpcDoor>;
  /** Rows that one slice of a clean-up in the store has; absent: as many as suit a real disk. */
  readonly cleanUpRows?: number;
  /** Absent: this machine has no place for Redis clients. */
  openRedisDoor?(options: RespDoorOptions): Promise<RespDoor>;
  readonly witness: Witness | null;
}

function openStore(dir: string, options: Options): Promise<OrderedStore> {
  if (options.engine === 'memory') return openMemoryStore();
  return openLevelStore(join(dir, 'db'), {
    blockCacheBytes: options.levelBlockCacheBytes,
    writeBufferBytes: options.levelWriteBufferBytes,
    readSlots: Math.max(1, options.threadPoolSize - 4),
  });
}

export const systemEnvironment: Environment = {
  pid: process.pid,
  clock: systemClock,
  random: (bound) => randomInt(bound),
  randomBytes: (count) => randomBytes(count),
  openDataDir,
  files: nodeLogFs,
  space: nodeSpaceFs,
  openStore,
  openTransport: openGrpcTransport,
  mustHavePorts,
  strangers: { recordsOf: resolveAddresses, knock: sendPreJoin },
  openDoor: startGrpcDoor,
  openRedisDoor: startRespDoor,
  witness: null,
};
