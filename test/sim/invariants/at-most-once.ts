/**
 * A request executes at most once per shard. A duplicate changes nothing and gets the original
 * reply or is rejected. Source: Ongaro 2014 (thesis), section 6.3; Lee et al. 2015, "Implementing
 * linearizability at large scale and low latency" (RIFL).
 */

import { getSpec } from '../../../src/common/commands/route.js';
import type { GroupId, NodeId } from '../../../src/common/ids.js';
import type { Reply } from '../../../src/common/reply.js';
import type { Command } from '../../../src/common/request.js';
import { encodeReply } from '../../../src/rpc/codec/entry/reply.js';
import type { Applied } from '../node/observer.js';
import { assertInvariant, type Invariant } from './invariant.js';

interface Execution {
  readonly group: GroupId;
  readonly index: number;
  readonly reply: Reply;
}

export class AtMostOnce implements Invariant {
  readonly name = 'at most once';
  checks = 0;
  /** Number of duplicate requests that reached the state machine. */
  duplicates = 0;
  readonly #executions = new Map<string, Execution>();
  /** Highest index checked per group, on any replica. */
  readonly #seen = new Map<GroupId, number>();

  onApplied(_node: NodeId, group: GroupId, seen: Pick<Applied, 'entry' | 'result'>): void {
    const { entry, result } = seen;
    const { payload } = result;
    if (payload?.kind !== 'commands') return;
    // Already checked on another replica; digests and reads cover divergence.
    if (entry.index <= (this.#seen.get(group) ?? 0)) return;
    this.#seen.set(group, entry.index);
    payload.commands.forEach(({ requestId, command, rangeEpoch }, at) => {
      const outcome = result.outcomes[at];
      if (outcome?.kind !== 'reply') return;
      const scope = dedupScope(command, group, rangeEpoch);
      const key = `${scope}/${requestId.session}/${requestId.sequence}`;
      const first = this.#executions.get(key);
      if (first === undefined) {
        this.#executions.set(key, { group, index: entry.index, reply: outcome.reply });
        return;
      }
      this.checks++;
      this.duplicates++;
      // For a reply too large to cache, only the fact that it was applied is kept.
      const same = outcome.reply.kind === 'applied' || equal(first.reply, outcome.reply);
      assertInvariant(this.name, same, () => {
        const [before, reply] = [stringify(first.reply), stringify(outcome.reply)];
        return (
          `request ${requestId.sequence} of a session ran in group ${first.group} at index ` +
          `${first.index} and in group ${group} at ${entry.index}: ${before}, then ${reply}`
        );
      });
    });
  }
}

/**
 * Returns the scope within which a request must be unique. Single-key: the key, across splits and
 * merges. Multi-key: the group and arguments, since a merge can bring two subrequests together.
 * All-shard: also the epoch, since each covers a different range.
 */
function dedupScope(command: Command, group: GroupId, epoch: number): string {
  const { routing } = getSpec(command);
  const args = routing === 'one' ? command.args.slice(0, 1) : command.args;
  const encoded = args.map((arg) => Buffer.from(arg).toString('hex')).join(' ');
  if (routing === 'one') return encoded;
  return routing === 'shards' ? `${group}/${epoch}/${encoded}` : `${group}/${encoded}`;
}

const equal = (a: Reply, b: Reply): boolean => Buffer.compare(encodeReply(a), encodeReply(b)) === 0;

function stringify(value: unknown): string {
  return JSON.stringify(value, (_, field) => {
    if (typeof field === 'bigint') return field.toString();
    return field instanceof Uint8Array ? Buffer.from(field).toString('latin1') : field;
  });
}
