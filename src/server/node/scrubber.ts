/**
 * Verifies stored records against their digests in the background, at a limited rate: shortly after
 * startup, and then periodically. A mismatch quarantines the replica.
 */
import type { Clock } from '../../common/clock.js';
import type { GroupId } from '../../common/ids.js';
import type { Logger } from '../../common/logging/logger.js';
import type { RaftStore } from '../../raftstore/raft-store.js';
import type { OpenedNodeState } from '../../storage/store/node-state.js';

export interface ScrubberParts {
  readonly state: OpenedNodeState;
  readonly host: RaftStore;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly bytesPerSecond: number;
}

const FIRST_AFTER_MS = 2_000;
const REST_MS = 60 * 60 * 1000;

export function startScrubber(parts: ScrubberParts): { stop(): void } {
  let stopped = false;
  let timer = parts.clock.after(FIRST_AFTER_MS, () => void round());
  const round = async (): Promise<void> => {
    for (const replica of [...parts.host.replicas.values()]) {
      if (stopped) return;
      if (replica.quarantined || replica.machine === null) continue;
      await scrub(parts, replica.group, () => stopped);
    }
    if (!stopped) timer = parts.clock.after(REST_MS, () => void round());
  };
  return {
    stop() {
      stopped = true;
      timer.cancel();
    },
  };
}

/** The store reports mismatches through its `onCorrupt` hook, which quarantines the replica. */
async function scrub(parts: ScrubberParts, group: GroupId, stopped: () => boolean): Promise<void> {
  const { state, logger, bytesPerSecond } = parts;
  try {
    const result = await state.scrub(group, { bytesPerSecond, stopped });
    logger.debug(
      { group, rows: result.records, bytes: result.bytes, wrong: result.problem },
      'scrubbed',
    );
  } catch (error) {
    // The replica may have been removed or replaced during the scrub.
    logger.debug({ group, error: String(error) }, 'scrub ended early');
  }
}
