/**
 * Exposes the command table over RESP. SCRIPT KILL, FUNCTION KILL and FUNCTION STATS are local
 * commands instead, because they ask every node for its running scripts.
 */

import { type AggregateReply, bulk, mapReply, unwrapReply } from '../../api/reply.js';
import { type ScriptKind, scriptKind } from '../../cluster/txn/long/long-command-service.js';
import { FUNCTION_STATS } from '../../kv/commands/functions.js';
import { COMMAND_TABLE } from '../../kv/commands/table.js';
import { commandOwner } from '../../server/admin.js';
import type { ContainerSpec, DataSpec, LocalCall, LocalSpec, RespSpec } from '../registry.js';
import { writeReply } from '../results.js';
import { fieldsReply } from './replies.js';
import { container } from './spec-builders.js';

const DATA_SPECS = COMMAND_TABLE.map((spec): DataSpec => ({ ...spec, kind: 'data' }));

/** Returns the table's subcommands of a container, without the `container|` prefix. */
export const dataSubcommands = (container: string): DataSpec[] =>
  DATA_SPECS.filter(({ name }) => name.startsWith(`${container}|`)).map((spec) => ({
    ...spec,
    name: spec.name.slice(container.length + 1),
  }));

/** KILL is not routed to a shard, where it could wait for the locks of the script to be killed. */
const killSpec = (kind: ScriptKind): LocalSpec => ({
  kind: 'local',
  name: 'kill',
  arity: 2,
  flags: ['noscript', 'allow_busy'],
  group: 'scripting',
  since: kind === 'script' ? '2.6.0' : '7.0.0',
  complexity: 'O(N) with N nodes',
  summary: `Stops long-running ${kind}s.`,
  differs:
    `Stops running and queued ${kind}s on every node, even after they have written; their writes ` +
    `are discarded. Without the admin right, stops only the user's own ${kind}s.`,
  // As in Redis, KILL does not affect the scripts that precede it on its own connection.
  isBarrier: true,
  async handle({ client: { caller, address }, context, out }) {
    const owner = commandOwner(caller);
    if (owner === null) context.auth.audit(caller, address, `${kind}|kill`, null);
    const { node, limits } = context;
    const result = await node.longCommands.killScripts(kind, owner, limits.timeoutMs);
    const note = result.unreachable.map((id) => ` Node ${id} did not respond.`).join('');
    if (result.killed > 0) out.ok();
    else if (result.unkillable > 0)
      out.error(`UNKILLABLE The script is already committing its writes.${note}`);
    else out.error(`NOTBUSY No scripts in execution right now.${note}`);
  },
});

async function stats({ client, context, out, execute }: LocalCall): Promise<void> {
  const [stored, { commands }] = await Promise.all([
    execute({ name: FUNCTION_STATS.name, database: 0, args: [] }),
    context.node.longCommands.list(commandOwner(client.caller), context.limits.timeoutMs),
  ]);
  const oldest = commands.find((each) => scriptKind(each) === 'function');
  const name = bulk(oldest?.script?.slice(0, -'()'.length) ?? '');
  const command = [bulk(oldest?.name === 'fcall_ro' ? 'fcall_ro' : 'fcall'), name];
  const running = oldest ? fieldsReply({ name, command, duration_ms: oldest.ageMs }) : null;
  writeReply(mapReply(unwrapReply<AggregateReply>(stored).items.with(1, running)), out);
}

const STATS: LocalSpec = {
  ...FUNCTION_STATS,
  kind: 'local',
  name: 'stats',
  isBarrier: true,
  dataSpec: FUNCTION_STATS,
  handle: stats,
};

/** Returns the local subcommands, which replace those of the same name in the command table. */
function localSubcommands(container: string): readonly LocalSpec[] {
  if (container === 'script') return [killSpec('script')];
  return container === 'function' ? [STATS, killSpec('function')] : [];
}

function containerSpec(name: string, { group, since }: DataSpec): ContainerSpec {
  const locals = localSubcommands(name);
  const others = dataSubcommands(name).filter(
    (sub) => !locals.some((own) => own.name === sub.name),
  );
  const summary = `A container for the ${name.toUpperCase()} subcommands.`;
  return container({ name, group, since, summary, specs: [...others, ...locals] });
}

/** Appends the table's commands, except where a local command has the same name. */
export function withDataCommands(localSpecs: readonly RespSpec[]): RespSpec[] {
  const specs = [...localSpecs];
  const names = new Set(specs.map(({ name }) => name));
  for (const spec of DATA_SPECS) {
    const [name = '', subcommand] = spec.name.split('|');
    if (!names.has(name)) specs.push(subcommand === undefined ? spec : containerSpec(name, spec));
    names.add(name);
  }
  return specs;
}
