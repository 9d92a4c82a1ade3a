import type { MemberRole } from './descriptor.js';

interface Voter<Node, Replica> {
  readonly node: Node;
  readonly replica: Replica;
  readonly role: MemberRole | null;
}

/**
 * Returns the node that should lead a shard, or null if it has no voters. That is `chosen` if it
 * hosts a voter. Otherwise voters are picked round-robin by shard ID, which spreads the leaders.
 */
export function preferredLeader<Node extends number, Replica extends number>(
  shard: number,
  members: readonly Voter<Node, Replica>[],
  chosen: number | null,
): Node | null {
  const voters = members.filter((member) => member.role === 'voter');
  const chosenVoter = voters.find((member) => member.node === chosen);
  if (chosenVoter !== undefined) return chosenVoter.node;
  if (voters.length === 0) return null;
  const position = Math.max(0, shard - 1) % voters.length;
  const sorted = [...voters].sort((a, b) => a.replica - b.replica);
  return sorted[position]?.node ?? null;
}
