/** SCRIPT KILL. Unlike the other SCRIPT subcommands it uses no shard, where it could wait for locks. */
import { commandOwner } from '../../admin.js';
import type { LocalCall, LocalSpec } from '../registry.js';

async function kill({ client: { caller, address }, context, out }: LocalCall): Promise<void> {
  const owner = commandOwner(caller);
  if (owner === null) context.auth.audit(caller, address, 'script|kill', null);
  const result = await context.node.killScripts(owner, context.limits.timeoutMs);
  const note = result.unreachable.map((node) => ` Node ${node} did not respond.`).join('');
  if (result.killed > 0) out.ok();
  else if (result.unkillable > 0)
    out.error(`UNKILLABLE The script is already committing its writes.${note}`);
  else out.error(`NOTBUSY No scripts in execution right now.${note}`);
}

export const SCRIPT_KILL: LocalSpec = {
  kind: 'local',
  name: 'kill',
  arity: 2,
  flags: ['noscript', 'allow_busy'],
  group: 'scripting',
  since: '2.6.0',
  complexity: 'O(N) with N nodes',
  summary: 'Stops long-running scripts.',
  differs:
    'Stops running and queued scripts on every node, even after they have written; their writes ' +
    "are discarded. Without the admin right, stops only the user's own scripts.",
  // As in Redis, it does not affect the scripts that precede it on its own connection.
  isBarrier: true,
  handle: kill,
};
