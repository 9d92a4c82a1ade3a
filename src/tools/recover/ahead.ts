/**
 * The catalogue and its group as they stand when all that the log holds is applied. The store lags
 * behind it, and while nobody knows yet who is lost, nothing may be applied for good: what was
 * never committed, and is applied here alone, would part this copy from the others. Reads only.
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

/** Null: there is no catalogue. `last`: where the log of its group ends. */
export async function readAhead(log: Log, rows: ShardState, last: LogIndex): Promise<Ahead | null> {
  const metadata = await readMetadata(rows);
  if (metadata === null) return null;
  let now: Ahead = { metadata, descriptor: rows.descriptor };
  while (now.descriptor.applied.index < last) {
    const next = (now.descriptor.applied.index + 1) as LogIndex;
    const entries = await log.entries(META_GROUP, next, last, PAGE_BYTES);
    // The store has lost what the log let go of long ago: a copy to be rebuilt.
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

/** As the group's own replicas apply it. */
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
