/**
 * `rkv/runtime`: replicates your own state machine with rkv's Raft core, write-ahead log and gRPC
 * transport. See docs/guide/state-machines.md.
 *
 * @packageDocumentation
 */
export { RkvError } from '../common/errors.js';
export { startRaftNode } from './node.js';
export type * from './types.js';
