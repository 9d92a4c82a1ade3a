/**
 * Replays the metadata group's log in memory to get the latest cluster metadata, since the store
 * lags behind the log. Read-only: until the lost nodes are known, durably applying uncommitted
 * entries could make this replica diverge from the others.
 */

import type { ClusterMetadata } from '../../cluster/metadata/cluster-metadata.js';
import { decodeMetaCommand, decodeMetadata } from '../../cluster/metadata/codec.js';
import { applyMetaCommand } from '../../cluster/metadata/commands.js';
import { type LogIndex, META_GROUP } from '../../common/ids.js';
import type { Descriptor } from '../../common/shard/descriptor.js';
import { applyConfigToDescriptor, toRaftMembers } from '../../common/shard/members.js';
import { nextConfState } from '../../raft/confchange.js';
import { decodeConfig, decodeEntry } from '../../rpc/codec/entry/codec.js';
import type { ShardState } from '../../storage/store/types.js';
import type { Log, LogEntry } from '../../storage/wal/log.js';

const PAGE_BYTES = 1024 * 1024;

export interface Ahead {
  readonly metadata: ClusterMetadata;
  readonly descriptor: Descriptor;
}

/** Replays up to index `last`. Returns null if the store has no cluster metadata. */
export async function readAhead(log: Log, rows: ShardState, last: LogIndex): Promise<Ahead | null> {
  const metadata = await readMetadata(rows);
  if (metadata === null) return null;
  let now: Ahead = { metadata, descriptor: rows.descriptor };
  while (now.descriptor.applied.index < last) {
    const next = (now.descriptor.applied.index + 1) as LogIndex;
    const entries = await log.entries(META_GROUP, next, last, PAGE_BYTES);
    // The store needs entries that were already compacted, so this replica must be rebuilt.
    if (entries === null) break;
    now = entries.reduce(after, now);
  }
  return now;
}

async function readMetadata(rows: ShardState): Promise<ClusterMetadata | null> {
  for await (const { key, value } of rows.records('m')) {
    if (key === 'catalogue') return decodeMetadata(value);
  }
  return null;
}

/** Mirrors how metadata replicas apply an entry. */
function after({ metadata, descriptor }: Ahead, { index, term, kind, bytes }: LogEntry): Ahead {
  const applied = { index, term };
  if (kind === 'config') {
    const { change, placed } = decodeConfig(bytes);
    const before = toRaftMembers(descriptor);
    const changed = nextConfState(before, change);
    const members = changed.ok ? changed.members : before;
    const more = applyConfigToDescriptor(descriptor, { placed }, members);
    return { metadata, descriptor: { ...descriptor, ...more, applied } };
  }
  const payload = kind === 'normal' ? decodeEntry(bytes) : null;
  const commands = payload?.kind === 'meta' ? payload.commands : [];
  const homes = descriptor.members.map(({ node }) => node);
  const told = commands.reduce(
    (known, command) => applyMetaCommand(known, decodeMetaCommand(command), homes).metadata,
    metadata,
  );
  return { metadata: told, descriptor: { ...descriptor, applied } };
}
