/** The hottest keys of a shard, from the samples of all nodes that serve it. */
import { isUtf8 } from 'node:buffer';
import { fromByteKey } from '../../common/bytes.js';
import type { HotKey, ShardStatus } from '../../common/status.js';
import type { LoadSampler } from '../../raftstore/replica/load-sampler.js';

const MAX_HOT_KEYS = 5;
/** Shards below this load report no hot keys. */
const MIN_REQUESTS_PER_SECOND = 20;

export function localHotKeys(sampler: LoadSampler, requestsPerSecond: number): readonly HotKey[] {
  if (requestsPerSecond < MIN_REQUESTS_PER_SECOND) return [];
  return sampler.hottest(MAX_HOT_KEYS).map(({ key, database, part }) => {
    const bytes = fromByteKey(key);
    const rate = { database, requestsPerSecond: Math.round(part * requestsPerSecond) };
    if (isUtf8(bytes)) return { key: bytes.toString('utf8'), ...rate };
    return { keyBase64: bytes.toString('base64'), ...rate };
  });
}

const hotKeyId = (key: HotKey): string =>
  `${key.database} ${'key' in key ? key.key : `base64 ${key.keyBase64}`}`;

export function mergeHotKeys(
  perNode: readonly (readonly HotKey[])[],
): Pick<ShardStatus, 'hottest'> {
  const keys = new Map<string, HotKey>();
  for (const key of perNode.flat()) {
    const known = keys.get(hotKeyId(key))?.requestsPerSecond ?? 0;
    keys.set(hotKeyId(key), { ...key, requestsPerSecond: known + key.requestsPerSecond });
  }
  const hottest = [...keys.values()].sort((a, b) => b.requestsPerSecond - a.requestsPerSecond);
  return hottest.length === 0 ? {} : { hottest: hottest.slice(0, MAX_HOT_KEYS) };
}
