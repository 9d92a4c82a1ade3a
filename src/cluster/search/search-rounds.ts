/** The rounds in which the node that received a search asks the shards for its statistics and its page. */

import type { Reply } from '../../api/reply.js';
import { runToEnd, type StepRunner, type Steps } from '../../common/steps.js';
import type { OperationOf } from '../../kv/operation.js';
import { needsScores } from '../../kv/search/query/hits.js';
import { Pager } from '../../kv/search/query/pager.js';
import { hasScoredTerms } from '../../kv/search/query/plan.js';
import { searchReply } from '../../kv/search/query/replies.js';
import { sumStatistics } from '../../kv/search/query/scores.js';
import type { Query, Search, SearchResult, TextStatistics } from '../../kv/search/types.js';
import { BUCKETS } from '../../shard/slot.js';
import type { Routing } from '../router/routing-table.js';
import { type IndexReader, isRestart, type ReadSettings, type Restart } from './index-reader.js';

interface RoundDeps {
  readonly reader: IndexReader;
  readonly routing: Pick<Routing, 'firstBuckets'>;
  readonly scheduler: StepRunner;
}

/** What the operations of all rounds have in common. `args` are those of FT.SEARCH after the index. */
type Request = Omit<OperationOf<'index-statistics'>, 'kind' | 'buckets'>;

/** The results of a round are merged at once up to this size. Larger ones wait for the scheduler. */
const MAX_UNSCHEDULED_RESULT_BYTES = 64 * 1024;
/** The heap that a hit or one of its fields takes, without its bytes. */
const OBJECT_BYTES = 96;

/** Estimates the memory of a result. It is more than the size of its reply. */
function resultBytes({ hits }: SearchResult): number {
  let bytes = 0;
  for (const { key, sortKey, fields } of hits) {
    bytes += OBJECT_BYTES + key.length + (typeof sortKey === 'string' ? sortKey.length : 0);
    for (const field of fields) bytes += OBJECT_BYTES + field.length;
  }
  return bytes;
}

/**
 * Sums the shards' statistics for the scores of a query. Returns null if each shard can use its own,
 * because it is the only one, or the query has no words.
 *
 * @param isReused - Reads them even from a single shard, for a caller that needs the same scores later.
 */
export async function readStatistics(
  { reader, routing }: Omit<RoundDeps, 'scheduler'>,
  request: Request,
  query: Query,
  settings: ReadSettings,
  isReused = false,
): Promise<TextStatistics | null | Restart> {
  if ((routing.firstBuckets().length === 1 && !isReused) || !hasScoredTerms(query)) return null;
  const parts = await reader.readAll<OperationOf<'index-statistics'>>(
    (buckets) => ({ ...request, kind: 'index-statistics', buckets }),
    settings,
  );
  return isRestart(parts) ? parts : sumStatistics(parts);
}

/**
 * Returns the reply of FT.SEARCH.
 *
 * @param hold - Counts the memory of each part as it arrives, and frees it if `bytes` is negative. May throw.
 */
export async function runSearch(
  deps: RoundDeps,
  request: Request,
  search: Search,
  settings: ReadSettings,
  hold: (bytes: number) => void,
): Promise<Reply | Restart> {
  const { reader, routing, scheduler } = deps;
  const firsts = [...routing.firstBuckets()];
  const statistics = needsScores(search)
    ? await readStatistics(deps, request, search.query, settings)
    : null;
  if (isRestart(statistics)) return statistics;
  const shares = firsts.map((first, i) => ((firsts[i + 1] ?? BUCKETS) - first) / BUCKETS);
  const pager = new Pager(search, shares);
  function* advance(parts: readonly SearchResult[]): Steps<Reply | undefined> {
    const page = yield* pager.advance(parts);
    return page === null ? undefined : yield* searchReply(search, page);
  }
  for (;;) {
    if (routing.firstBuckets().join() !== firsts.join()) return 'resharded';
    let bytes = 0;
    const parts = await reader.readAll<OperationOf<'search'>>(
      (buckets) => {
        const window = pager.windows[firsts.indexOf(buckets.first)]!;
        return { ...request, kind: 'search', buckets, window, statistics };
      },
      settings,
      (part) => {
        const size = resultBytes(part);
        hold(size);
        bytes += size;
      },
    );
    if (isRestart(parts)) return parts;
    const steps = advance(parts);
    const reply =
      bytes <= MAX_UNSCHEDULED_RESULT_BYTES ? runToEnd(steps) : await scheduler.runSteps(steps);
    if (reply !== undefined) return reply;
    hold(-bytes);
  }
}
