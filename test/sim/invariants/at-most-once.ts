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
import { type Invariant, mustHold } from './invariant.js';

interface Run {
  readonly group: GroupId;
  readonly index: number;
  readonly reply: Reply;
}

export class AtMostOnce implements Invariant {
  readonly name = 'at most once';
  checks = 0;
  /** Number of duplicate requests that reached the state machine. */
  copies = 0;
  readonly #runs = new Map<string, Run>();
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
      const where = partOf(command, group, rangeEpoch);
      const key = `${where}/${requestId.session}/${requestId.sequence}`;
      const first = this.#runs.get(key);
      if (first === undefined) {
        this.#runs.set(key, { group, index: entry.index, reply: outcome.reply });
        return;
      }
      this.checks++;
      this.copies++;
      // For a reply too large to cache, only the fact that it was applied is kept.
      const same = outcome.reply.kind === 'applied' || equal(first.reply, outcome.reply);
      mustHold(this.name, same, () => {
        const [before, reply] = [textOf(first.reply), textOf(outcome.reply)];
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
function partOf(command: Command, group: GroupId, epoch: number): string {
  const { routing } = getSpec(command);
  const words = routing === 'one' ? command.args.slice(0, 1) : command.args;
  const part = words.map((word) => Buffer.from(word).toString('hex')).join(' ');
  if (routing === 'one') return part;
  return routing === 'shards' ? `${group}/${epoch}/${part}` : `${group}/${part}`;
}

const equal = (one: Reply, other: Reply): boolean =>
  Buffer.compare(encodeReply(one), encodeReply(other)) === 0;

function textOf(value: unknown): string {
  return JSON.stringify(value, (_, field) => {
    if (typeof field === 'bigint') return field.toString();
    return field instanceof Uint8Array ? Buffer.from(field).toString('latin1') : field;
  });
}
