/**
 * Rebuilds the WAL's in-memory state from frames at startup. Records are applied only when their
 * batch is complete. A batch interrupted by a crash is dropped when the next frame does not
 * continue it.
 */
import { unreachable } from '../../common/assert.js';
import { MalformedRecord } from './bytes.js';
import { LogCorruption } from './errors.js';
import type { GroupLog } from './group-log.js';
import type { Decoded } from './records.js';
import { decodePayload, resumes } from './records.js';
import type { EntryRef, FrameRef } from './refs.js';
import type { LogState } from './state.js';

interface Waiting {
  readonly decoded: Decoded;
  readonly frame: FrameRef;
}

export class Replayer {
  readonly #state: LogState;
  #unit: Waiting[] = [];

  constructor(state: LogState) {
    this.#state = state;
  }

  /**
   * Replays the next frame. A frame repeated by an earlier startup (`isRepeat`) continues no batch:
   * that batch was applied the first time, and reapplying the frame's records is idempotent.
   *
   * @throws {LogCorruption} If the frame contains a malformed record.
   */
  frame(frame: FrameRef, payload: Buffer, again: boolean): void {
    if (again || !resumes(payload)) this.#unit = [];
    try {
      decodePayload(payload, (decoded, last) => {
        this.#unit.push({ decoded, frame });
        if (last) this.#applyUnit();
      });
    } catch (thrown) {
      if (!(thrown instanceof MalformedRecord)) throw thrown;
      throw new LogCorruption(frame.segment.path, frame.offset, thrown.message);
    }
  }

  #applyUnit(): void {
    for (const { decoded, frame } of this.#unit) applyDecoded(this.#state, decoded, frame);
    this.#unit = [];
  }
}

function applyDecoded(state: LogState, it: Decoded, frame: FrameRef): void {
  switch (it.kind) {
    case 'append':
      state.append(
        it,
        it.entries.map((entry) => ({ ...entry, frame, bytes: null })),
      );
      return;
    case 'copy':
      for (const entry of it.entries) {
        const ref: EntryRef = { ...entry, frame, bytes: null };
        state.copy(it, ref);
      }
      return;
    case 'meta':
      state.meta({ record: it.record, carried: it.carried, frame });
      return;
    case 'seal':
      return;
    default:
      unreachable(it);
  }
}

/** Throws `LogCorruption` if any group is missing an entry between its floor and its last index. */
export function mustBeWhole(state: LogState, dir: string): void {
  for (const log of state.groups.values()) {
    const missing = log.gap();
    if (missing !== null) throw new LogCorruption(dir, 0, describeGap(log, missing));
  }
}

export const describeGap = (log: GroupLog, missing: number): string =>
  `group ${log.group} lacks entry ${missing} of ${log.floor.index + 1} to ${log.last}`;
