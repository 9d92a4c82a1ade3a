import { setTimeout as sleep } from 'node:timers/promises';
import type { Client, RkvError } from '../../src/index.js';

/** Writers change keys regularly, which keeps values small and spreads load over all shards. */
const TOKENS_PER_KEY = 64;
const BACKOFF_MS = 20;
const CONCURRENT_READS = 64;

export const KEY_PREFIX = 'faults:';

type WriteOutcome = 'ok' | 'refused' | 'unknown';
type Append = (key: string, token: string) => Promise<WriteOutcome>;

export interface KeyRecord {
  readonly key: string;
  /** The acknowledged tokens, concatenated. */
  expected: string;
  /** A final token whose outcome is unknown, or the empty string. */
  indeterminate: string;
}

export async function classifyWrite(write: Promise<unknown>): Promise<WriteOutcome> {
  try {
    await write;
    return 'ok';
  } catch (error) {
    // Not `instanceof`: the client may come from dist/, which has its own copy of the class.
    const { kind } = error as Partial<RkvError>;
    if (kind === undefined) throw error;
    return kind === 'unknown' ? 'unknown' : 'refused';
  }
}

/** Counts write outcomes and tracks the longest interval without an acknowledged write. */
export class WriteStats {
  readonly #counts = { ok: 0, refused: 0, unknown: 0 };
  #longestGapMs = 0;
  #lastAckAt = performance.now();

  record(outcome: WriteOutcome): void {
    this.#counts[outcome] += 1;
    if (outcome !== 'ok') return;
    this.#longestGapMs = this.snapshot().longestGapMs;
    this.#lastAckAt = performance.now();
  }

  snapshot() {
    const currentGapMs = Math.round(performance.now() - this.#lastAckAt);
    return { ...this.#counts, longestGapMs: Math.max(this.#longestGapMs, currentGapMs) };
  }
}

/**
 * Each writer appends unique tokens to its own keys, one at a time. A key's value is therefore its
 * write history, which exposes lost, duplicated, reordered and refused-but-applied writes.
 */
export class AppendWorkload {
  readonly records: KeyRecord[] = [];
  readonly stats = new WriteStats();
  readonly #append: Append;
  #stopped = false;

  constructor(append: Append) {
    this.#append = append;
  }

  /** Resolves after `stop()`, once every writer has received its last reply. */
  async run(writers: number): Promise<void> {
    await Promise.all(Array.from({ length: writers }, (_, writer) => this.#runWriter(writer)));
  }

  stop(): void {
    this.#stopped = true;
  }

  async #runWriter(writer: number): Promise<void> {
    let sequence = 0;
    while (!this.#stopped) {
      const record = { key: `${KEY_PREFIX}${writer}:${sequence}`, expected: '', indeterminate: '' };
      this.records.push(record);
      for (let i = 0; i < TOKENS_PER_KEY && !this.#stopped && !record.indeterminate; i++) {
        const token = `${writer}.${++sequence};`;
        const outcome = await this.#append(record.key, token);
        this.stats.record(outcome);
        if (outcome === 'ok') record.expected += token;
        else if (outcome === 'unknown') record.indeterminate = token;
        else await sleep(BACKOFF_MS);
      }
    }
  }
}

/** Returns null if `value` is consistent with the key's history, otherwise the violation. */
export function checkValue(
  { key, expected, indeterminate }: KeyRecord,
  value: string | null,
): string | null {
  const actual = value ?? '';
  if (actual === expected || actual === expected + indeterminate) return null;
  const tokens = actual.split(';');
  const lost = expected.split(';').filter((token) => !tokens.includes(token));
  const problem = lost.length > 0 ? `lost ${lost.join(', ')}` : 'duplicated, reordered or refused';
  return `${key}: ${problem}: expected '${expected}[${indeterminate}]', found '${actual}'`;
}

/** Reads every key and returns the violations, each prefixed with `source`. */
export async function readBack(
  records: readonly KeyRecord[],
  read: (key: string) => Promise<string | null>,
  source: string,
): Promise<string[]> {
  const violations: string[] = [];
  const queue = records.values();
  const runReader = async () => {
    for (const record of queue) {
      const violation = checkValue(record, await read(record.key));
      if (violation !== null) violations.push(`${source}: ${violation}`);
    }
  };
  await Promise.all(Array.from({ length: CONCURRENT_READS }, runReader));
  return violations;
}

/** Checks that a full scan returns every written key exactly once. Returns the violations. */
export async function checkScan(client: Client, records: readonly KeyRecord[]): Promise<string[]> {
  const counts = new Map<string, number>();
  for await (const page of client.scan({ prefix: KEY_PREFIX, keysOnly: true, pageSize: 1000 })) {
    for (const { key } of page.items) counts.set(String(key), (counts.get(String(key)) ?? 0) + 1);
  }
  return records.flatMap(({ key, expected }) => {
    const count = counts.get(key) ?? 0;
    return count > 1 || (count === 0 && expected !== '') ? [`${key}: scanned ${count} times`] : [];
  });
}
