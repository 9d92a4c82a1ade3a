/** State shared by the components of a node. */
import type { Clock } from '../../common/clock.js';
import type { NodeId } from '../../common/ids.js';
import type { Logger } from '../../common/logging/logger.js';
import type { RaftStore } from '../../raftstore/raft-store.js';
import type { Environment } from './environment.js';
import type { FailureSignal } from './failure.js';
import type { DataDir } from './identity.js';
import type { Joiner } from './join/entrance.js';
import type { NodeOptions } from './types.js';

export interface NodeContext {
  readonly nodeOptions: NodeOptions;
  readonly logger: Logger;
  readonly self: NodeId;
  readonly dataDir: DataDir;
  readonly clock: Clock;
  readonly environment: Environment;
  readonly failure: FailureSignal;
  readonly joiner: Joiner;
  /** Close functions of the components opened so far, in opening order. */
  readonly closers: (() => Promise<void>)[];
  /** Null early in startup: the WAL, store and transport are opened first. */
  raftStore: RaftStore | null;
}
