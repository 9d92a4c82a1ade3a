/**
 * Is every slot owned, all the time? A caller for each of 64 keys, in buckets of their own, counts
 * it up without a pause, and the longest wait for an answer is kept. While too few nodes run to
 * agree on anything no wait counts.
 */
import { bucketOf } from '../../dist/src/common/shard/slot.js';
import { pause } from './cluster.mjs';

const KEYS = 64;
const EVERY_MS = 100;
const TIMEOUT_MS = 1_000;

/** Keys in buckets of their own, all over the slots. */
function spread() {
  const keys = new Map();
  for (let i = 0; keys.size < KEYS; i += 1) {
    const key = `kl:owner:${i}`;
    const part = Math.floor((bucketOf(Buffer.from(key)) * KEYS) / 256);
    if (!keys.has(part)) keys.set(part, key);
  }
  return [...keys.values()];
}

export class Owners {
  /** @param {() => number} quorumSince since when enough nodes run; infinite while they do not */
  constructor(client, quorumSince) {
    this.client = client;
    this.quorumSince = quorumSince;
    this.longestMs = 0;
    this.stopped = false;
  }

  run() {
    return Promise.all(spread().map((key) => this.watch(key)));
  }

  stop() {
    this.stopped = true;
  }

  async watch(key) {
    let answered = performance.now();
    while (!this.stopped) {
      const isAnswered = await this.client.incr(key, 1, { timeoutMs: TIMEOUT_MS }).then(
        () => true,
        () => false,
      );
      const now = performance.now();
      this.longestMs = Math.max(this.longestMs, now - Math.max(answered, this.quorumSince()));
      if (isAnswered) answered = now;
      await pause(EVERY_MS);
    }
  }
}
