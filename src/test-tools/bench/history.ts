/** The history of a benchmark: its lines for `rkv verify`, and the ledger of `--verify`. */

import { isErrorReply } from '../../api/reply.js';
import { RkvError } from '../../common/errors.js';
import { failedWriteResult } from '../history-recorder.js';
import { formatHistoryLine, type HistoryOut, type HistoryResult } from '../verify/history.js';
import type { Operation } from './load.js';
import { keyName, parseWriteId } from './workload.js';

/** Values are recorded as their write ID, which is short and unique. */
function toHistoryOut({ kind, reply }: Operation, runId: string): HistoryOut {
  if (reply instanceof RkvError || isErrorReply(reply)) return { code: reply.code };
  if (kind === 'set') return { applied: true };
  if (!(reply instanceof Uint8Array)) return { value: null };
  return { value: String(parseWriteId(reply, runId) ?? Buffer.from(reply).toString('latin1')) };
}

function toHistoryResult({ kind, reply }: Operation): HistoryResult {
  if (!(reply instanceof RkvError)) return isErrorReply(reply) ? 'refused' : 'ok';
  return kind === 'get' ? 'refused' : failedWriteResult(reply);
}

/** @param runId - Prefix of every value written by this run. */
export function historyLine(operation: Operation, runId: string, keyPrefix: string): string {
  const { client, kind, key, id, callUs, returnUs } = operation;
  return formatHistoryLine({
    client,
    op: kind,
    key: keyName(keyPrefix, key),
    args: kind === 'set' ? [String(id)] : [],
    call: Math.floor(callUs),
    return: Math.ceil(returnUs),
    result: toHistoryResult(operation),
    out: toHistoryOut(operation, runId),
  });
}

export interface Loss {
  readonly key: number;
  /** Describes how the key differs from its acknowledged writes. */
  readonly why: string;
}

/**
 * Detects lost writes without keeping the full history. A key may hold a write only if no other
 * acknowledged write to that key started after it completed. A write with an unknown outcome may
 * have completed at any time.
 */
export class Ledger {
  /** Completion time by write ID. Writes with an unknown outcome have no entry. */
  readonly #endedUs = new Map<number, number>();
  readonly #keyByWriteId = new Map<number, number>();
  /** Per key, the acknowledged write that started last. */
  readonly #newest = new Map<number, { readonly id: number; readonly callUs: number }>();
  readonly #runId: string;

  /** @param runId - Prefix of every value written by this run. */
  constructor(runId: string) {
    this.#runId = runId;
  }

  /** Must be called for every completed operation, in any order. */
  record(operation: Operation): void {
    const { kind, key, id, callUs, returnUs } = operation;
    const result = toHistoryResult(operation);
    if (kind !== 'set' || result === 'refused') return;
    this.#keyByWriteId.set(id, key);
    if (result === 'unknown') return;
    this.#endedUs.set(id, returnUs);
    const newest = this.#newest.get(key);
    if (newest === undefined || callUs > newest.callUs) this.#newest.set(key, { id, callUs });
  }

  get acknowledged(): number {
    return this.#endedUs.size;
  }

  /** Keys with at least one acknowledged write. */
  keys(): number[] {
    return [...this.#newest.keys()];
  }

  /** Checks a key's final value (null if absent). Returns null if it is valid. */
  check(key: number, value: Uint8Array | null): Loss | null {
    const newest = this.#newest.get(key);
    if (newest === undefined) return null;
    const lost = `write ${newest.id} was acknowledged, but the key`;
    if (value === null) return { key, why: `${lost} is missing` };
    const id = parseWriteId(value, this.#runId);
    if (id === null || this.#keyByWriteId.get(id) !== key) {
      const held = id === null ? 'foreign bytes' : `write ${id}`;
      return { key, why: `holds ${held}, which this run never wrote to it` };
    }
    const isOverwritten = (this.#endedUs.get(id) ?? Infinity) < newest.callUs;
    return isOverwritten ? { key, why: `${lost} holds the older write ${id}` } : null;
  }
}
