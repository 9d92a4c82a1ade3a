/** Proposes commands to the metadata group from any node, through the group's leader. */

import { MAX_META_ENTRY_BYTES } from '../../api/limits.js';
import { type Clock, sleep } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import type { MonoMs } from '../../common/time.js';
import type { RaftStore } from '../../raftstore/raft-store.js';
import { META_GROUP } from '../../shard/ids.js';
import type { Messenger, RemoteCall } from '../peers/messenger.js';
import type { MetaReply, Rejection } from './cluster-metadata.js';
import type { MetaCommand } from './commands.js';
import { decodeMetaReply, encodeMetaCommand } from './metadata-state.js';

const RETRY_MS = 50;
/** How long one attempt waits for a leader on another node. */
const REMOTE_TIMEOUT_MS = 5_000;

type Proposal = readonly [command: Uint8Array, timeoutMs: number];

/** @throws {RkvError} If the command was rejected. */
export function accepted(reply: MetaReply): Exclude<MetaReply, Rejection> {
  if (reply.ok) return reply;
  throw new RkvError(reply.code, reply.message);
}

export class MetaClient {
  readonly #clock: Clock;
  readonly #raftStore: RaftStore;
  readonly #proposeOn: RemoteCall<Proposal, Uint8Array | null>;

  constructor(clock: Clock, raftStore: RaftStore, messenger: Messenger) {
    this.#clock = clock;
    this.#raftStore = raftStore;
    this.#proposeOn = messenger.define('proposeMetadata', 'binary', (proposal: Proposal) =>
      this.#proposeLocally(proposal),
    );
  }

  /** The reply is null if this node is not the leader, or cannot confirm the command in time. */
  async #proposeLocally([command, timeoutMs]: Proposal): Promise<Uint8Array | null> {
    const replica = this.#raftStore.replicas.get(META_GROUP);
    if (replica === undefined || !replica.isLeader) return null;
    const deadline = (this.#clock.monotonic() + timeoutMs) as MonoMs;
    return new Promise((resolve) =>
      replica.requests.proposeMeta({
        command,
        deadline,
        done: (response) => resolve(response.kind === 'reply' ? response.reply : null),
      }),
    );
  }

  /**
   * Retries until a leader replies, which is safe because metadata commands are idempotent.
   *
   * @throws {RkvError} On timeout: `OUTCOME_UNKNOWN` if a leader was sent the command, and may
   *   still apply it, and otherwise `NO_LEADER`.
   */
  async propose(command: MetaCommand, timeoutMs: number): Promise<MetaReply> {
    const bytes = encodeMetaCommand(command);
    if (bytes.length > MAX_META_ENTRY_BYTES) {
      const message = `the change to the cluster's metadata exceeds ${MAX_META_ENTRY_BYTES} bytes`;
      return { ok: false, code: 'LIMIT', message };
    }
    const deadline = this.#clock.monotonic() + timeoutMs;
    let wasSent = false;
    for (;;) {
      const leader = this.#raftStore.leaders.get(META_GROUP);
      if (leader !== null) {
        wasSent = true;
        const remainingMs = Math.max(1, Math.ceil(deadline - this.#clock.monotonic()));
        const isLocal = leader === this.#raftStore.node;
        const attemptMs = isLocal ? remainingMs : Math.min(remainingMs, REMOTE_TIMEOUT_MS);
        const reply = await this.#proposeOn(leader, [bytes, attemptMs], attemptMs);
        if (reply) return decodeMetaReply(reply);
      }
      if (this.#clock.monotonic() + RETRY_MS >= deadline) break;
      await sleep(this.#clock, RETRY_MS);
    }
    const details = { shard: META_GROUP, hint: 'rkv status' };
    throw wasSent
      ? new RkvError('OUTCOME_UNKNOWN', 'the metadata group did not confirm the change', details)
      : new RkvError('NO_LEADER', 'the metadata group has no leader', details);
  }
}
