/**
 * The catalogue of one replica of the meta group: applied to by its log, kept as one row, watched
 * by the node (routing, peers, leader wishes).
 */
import type { ShardState } from '../../storage/store/types.js';
import type { ClusterMetadata } from './cluster-metadata.js';
import { decodeMetaCommand, decodeMetadata, encodeMetadata, encodeMetaReply } from './codec.js';
import { applyMeta } from './commands.js';

const ROW_KEY = 'catalogue';

export class MetaState {
  #metadata: ClusterMetadata;
  #isOwn = false;
  readonly #watchers = new Set<(metadata: ClusterMetadata) => void>();

  constructor(initial: ClusterMetadata) {
    this.#metadata = initial;
  }

  get metadata(): ClusterMetadata {
    return this.#metadata;
  }

  /** It is what this node's own replica has applied. */
  get isOwn(): boolean {
    return this.#isOwn;
  }

  /** What others know, for a node without a replica of its own; afterwards it changes nothing. */
  adopt(metadata: ClusterMetadata): void {
    if (!this.#isOwn) this.#become(metadata);
  }

  /** Called now and after every change. */
  watch(watcher: (metadata: ClusterMetadata) => void): () => void {
    this.#watchers.add(watcher);
    watcher(this.#metadata);
    return () => this.#watchers.delete(watcher);
  }

  /** The rows at birth of the group: what the first snapshot of it must carry. */
  writeInitial(state: ShardState): void {
    this.#isOwn = true;
    state.putRecord('m', 0, ROW_KEY, encodeMetadata(this.#metadata), true);
  }

  /** Takes the stored catalogue (at start, or after a snapshot was installed). */
  async restore(state: ShardState): Promise<void> {
    for await (const row of state.records('m')) {
      if (row.key !== ROW_KEY) continue;
      this.#isOwn = true;
      this.#become(decodeMetadata(row.value));
    }
  }

  apply(command: Uint8Array, state: ShardState): Uint8Array {
    const homes = state.descriptor.members.map(({ node }) => node);
    const { metadata, reply } = applyMeta(this.#metadata, decodeMetaCommand(command), homes);
    if (metadata !== this.#metadata) {
      state.putRecord('m', 0, ROW_KEY, encodeMetadata(metadata), false);
      this.#become(metadata);
    }
    return encodeMetaReply(reply);
  }

  #become(metadata: ClusterMetadata): void {
    this.#metadata = metadata;
    for (const watcher of this.#watchers) watcher(metadata);
  }
}
