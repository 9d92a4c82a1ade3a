/**
 * This node's copy of the cluster metadata. It is updated from the metadata group's log, stored as
 * a single record, and watched by routing, the transport and the reconciler.
 */

import { INITIAL_CLUSTER_VERSION } from '../../api/cluster-versions.js';
import {
  createStateMachine,
  type StateMachine,
  type StateMachineOptions,
} from '../../kv/state-machine.js';
import { type GroupId, META_GROUP } from '../../shard/ids.js';
import type { ShardState } from '../../storage/store/types.js';
import { jsonCodec } from '../peers/messenger.js';
import { type ClusterMetadata, METADATA_VERSION, type MetaReply } from './cluster-metadata.js';
import { applyMetaCommand, type MetaCommand } from './commands.js';

const RECORD_KEY = 'metadata';

export class MetadataState {
  /** See `Identity.bootstrapVersion`. */
  bootstrapVersion: number = INITIAL_CLUSTER_VERSION;
  #metadata: ClusterMetadata;
  #hasLocalReplica = false;
  readonly #watchers = new Set<(metadata: ClusterMetadata) => void>();

  constructor(initial: ClusterMetadata) {
    this.#metadata = initial;
  }

  get metadata(): ClusterMetadata {
    return this.#metadata;
  }

  /** The version whose formats this node may write. In a new cluster, the metadata lags behind it. */
  get clusterVersion(): number {
    return Math.max(this.#metadata.clusterVersion, this.bootstrapVersion);
  }

  /** Whether the metadata comes from this node's own replica. */
  get hasLocalReplica(): boolean {
    return this.#hasLocalReplica;
  }

  /** Uses metadata from a peer or the bootstrap. Ignored once this node has its own replica. */
  adopt(metadata: ClusterMetadata): void {
    if (!this.#hasLocalReplica) this.#publish(metadata);
  }

  /** Calls the watcher immediately and after every change, except of `archive`. Returns an unsubscribe function. */
  watch(watcher: (metadata: ClusterMetadata) => void): () => void {
    this.#watchers.add(watcher);
    watcher(this.#metadata);
    return () => this.#watchers.delete(watcher);
  }

  /** Stores the initial metadata at bootstrap, so that the group's first snapshot includes it. */
  writeInitial(state: ShardState): void {
    this.#hasLocalReplica = true;
    state.putRecord('clusterMetadata', 0, RECORD_KEY, encodeMetadata(this.#metadata), true);
  }

  /** Loads the stored metadata, at startup or after a snapshot is installed. */
  async restore(state: ShardState): Promise<void> {
    for await (const record of state.records('clusterMetadata')) {
      if (record.key !== RECORD_KEY) continue;
      this.#hasLocalReplica = true;
      this.#publish(decodeMetadata(record.value));
    }
  }

  apply(command: Uint8Array, state: ShardState): Uint8Array {
    const metaGroupNodes = state.descriptor.members.map(({ node }) => node);
    const decoded = decodeMetaCommand(command);
    const { metadata, reply } = applyMetaCommand(this.#metadata, decoded, metaGroupNodes);
    if (metadata !== this.#metadata) {
      state.putRecord('clusterMetadata', 0, RECORD_KEY, encodeMetadata(metadata), false);
      // Watchers would send the topology to every client for each renewal of the archiver's lease.
      if (differsOnlyInArchive(metadata, this.#metadata)) this.#metadata = metadata;
      else this.#publish(metadata);
    }
    return encodeMetaReply(reply);
  }

  #publish(metadata: ClusterMetadata): void {
    this.#metadata = metadata;
    for (const watcher of this.#watchers) watcher(metadata);
  }
}

function differsOnlyInArchive(a: ClusterMetadata, b: ClusterMetadata): boolean {
  const fields = Object.keys({ ...a, ...b }) as (keyof ClusterMetadata)[];
  return (
    a.archive !== b.archive && fields.every((field) => field === 'archive' || a[field] === b[field])
  );
}

// The metadata and its commands are small and infrequent, and JSON is readable in a WAL dump.
const METADATA = jsonCodec<ClusterMetadata>();
export const { encode: encodeMetaCommand, decode: decodeMetaCommand } = jsonCodec<MetaCommand>();
export const { encode: encodeMetaReply, decode: decodeMetaReply } = jsonCodec<MetaReply>();
export const encodeMetadata = METADATA.encode;

/** @throws {RangeError} If the metadata has a different format version. */
export function decodeMetadata(encoded: Uint8Array): ClusterMetadata {
  const metadata = METADATA.decode(encoded);
  if (metadata.formatVersion !== METADATA_VERSION) {
    const format = `cluster metadata format ${metadata.formatVersion}`;
    throw new RangeError(`${format} is not supported; this build reads format ${METADATA_VERSION}`);
  }
  return metadata;
}

/** Opens a group's state machine. That of the metadata group also loads and updates `meta`. */
export async function openStateMachine(
  group: GroupId,
  meta: MetadataState,
  options: Required<Pick<StateMachineOptions, 'state' | 'mergeSource' | 'history'>> &
    Pick<StateMachineOptions, 'expiry' | 'searches' | 'slicedReads'>,
): Promise<StateMachine> {
  if (group !== META_GROUP) return createStateMachine(options);
  await meta.restore(options.state);
  return createStateMachine({
    ...options,
    meta: { apply: (command, { state }) => meta.apply(command, state) },
  });
}
