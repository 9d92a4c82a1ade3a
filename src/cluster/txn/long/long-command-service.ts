/**
 * Lists and stops the long commands of the whole cluster. It calls each node directly, so it needs
 * no quorum and never waits for a command's locks.
 */

import { bytesField } from '../../../api/kv-json.js';
import type { LongCommandList, LongCommandStatus } from '../../../api/status.js';
import { DEFAULT_USER } from '../../../api/users.js';
import { RkvError } from '../../../common/errors.js';
import type { ClusterContext } from '../../context.js';
import { allNodes, fanOut, PEER_TIMEOUT_FRACTION } from '../../peers/fan-out.js';
import type { Messenger, RemoteCall } from '../../peers/messenger.js';
import { CANCELED, KILLED, type LongCommand, type LongCommands } from './long-commands.js';

/** Restricts a call to the commands of one user. Null selects every user. */
type Owner = string | null;

export interface KillResult {
  readonly killed: number;
  /** Scripts that were already committing. */
  readonly unkillable: number;
  readonly unreachable: readonly number[];
}

/** Bounds a node's response, because every user can queue many commands. */
const MAX_LISTED_PER_NODE = 256;
const MAX_SHOWN_KEY_BYTES = 256;

type Context = Pick<ClusterContext, 'node' | 'clock' | 'meta' | 'raftStore'>;

export type ScriptKind = 'script' | 'function';

export const scriptKind = ({ script }: Pick<LongCommand, 'script'>): ScriptKind | null =>
  script === null ? null : script.endsWith('()') ? 'function' : 'script';

const userOf = ({ user }: LongCommand): string => user || DEFAULT_USER;
const isQueued = ({ phase }: LongCommand): number => Number(phase === 'queued');

export class LongCommandService {
  readonly #cluster: Context;
  readonly #list: RemoteCall<Owner, Omit<LongCommandList, 'unreachable'>>;
  /** Responds with null if there is no such command. */
  readonly #cancel: RemoteCall<number, { command: LongCommandStatus; isStopped: boolean } | null>;
  readonly #kill: Record<ScriptKind, RemoteCall<Owner, Omit<KillResult, 'unreachable'>>>;

  constructor(cluster: Context, messenger: Messenger, { active }: LongCommands) {
    this.#cluster = cluster;
    const ownedBy = (owner: Owner) =>
      [...active.values()].filter((command) => owner === null || userOf(command) === owner);

    this.#list = messenger.define('listLongCommands', 'json', (owner: Owner) => {
      const all = ownedBy(owner).sort((a, b) => isQueued(a) - isQueued(b));
      const commands = all.slice(0, MAX_LISTED_PER_NODE).map((command) => this.#status(command));
      return { commands, omitted: all.length - commands.length };
    });
    this.#cancel = messenger.define('cancelLongCommand', 'json', (id: number) => {
      const command = active.get(id);
      if (command === undefined) return null;
      return { command: this.#status(command), isStopped: command.stop(CANCELED) };
    });
    const kill = (kind: ScriptKind) => (owner: Owner) => {
      const scripts = ownedBy(owner).filter((command) => scriptKind(command) === kind);
      const killed = scripts.filter((script) => script.stop(KILLED)).length;
      return { killed, unkillable: scripts.length - killed };
    };
    this.#kill = {
      script: messenger.define('killScripts', 'json', kill('script')),
      function: messenger.define('killFunctions', 'json', kill('function')),
    };
  }

  async list(owner: Owner, timeoutMs: number): Promise<LongCommandList> {
    const { responses, unreachable } = await fanOut(this.#cluster, this.#list, owner, timeoutMs);
    return {
      commands: responses.flatMap(({ commands }) => commands).sort((a, b) => b.ageMs - a.ageMs),
      omitted: responses.reduce((sum, { omitted }) => sum + omitted, 0),
      unreachable,
    };
  }

  /**
   * Stops a command, which then writes nothing.
   *
   * @returns Its last status.
   * @throws {RkvError} `USAGE` for a malformed ID, `NOT_FOUND` if the command has ended, `CONFLICT`
   *   if it is committing, `NOT_READY` if its node is down, or `OUTCOME_UNKNOWN`.
   */
  async cancel(id: string, timeoutMs: number): Promise<LongCommandStatus> {
    const parts = /^(\d{1,10})-(\d{1,15})$/.exec(id);
    if (parts === null) throw new RkvError('USAGE', 'a command ID has the form 2-17');
    const notFound = new RkvError('NOT_FOUND', `there is no command ${id}; it may have ended`);
    const node = allNodes(this.#cluster).find((known) => known === Number(parts[1]));
    if (node === undefined) throw notFound;
    if (!this.#cluster.raftStore.heartbeats.isAlive(node))
      throw new RkvError('NOT_READY', `node ${node} is unreachable`);
    const response = await this.#cancel(node, Number(parts[2]), timeoutMs * PEER_TIMEOUT_FRACTION);
    if (response === undefined)
      throw new RkvError('OUTCOME_UNKNOWN', `node ${node} did not confirm the cancellation`);
    if (response === null) throw notFound;
    if (response.isStopped) return response.command;
    throw new RkvError('CONFLICT', `too late: command ${id} is already committing`);
  }

  /** Also stops queued scripts, which would otherwise take over the workers at once. */
  async killScripts(kind: ScriptKind, owner: Owner, timeoutMs: number): Promise<KillResult> {
    const kill = this.#kill[kind];
    const { responses, unreachable } = await fanOut(this.#cluster, kill, owner, timeoutMs);
    return {
      killed: responses.reduce((sum, { killed }) => sum + killed, 0),
      unkillable: responses.reduce((sum, { unkillable }) => sum + unkillable, 0),
      unreachable,
    };
  }

  #status(command: LongCommand): LongCommandStatus {
    const { node, clock } = this.#cluster;
    const { id, name, key, script, phase, lockedKeys, stagedChunks, appliedChunks } = command;
    return {
      id: `${node}-${id}`,
      node,
      name,
      ...(key && bytesField('key', key.subarray(0, MAX_SHOWN_KEY_BYTES))),
      user: userOf(command),
      script,
      phase,
      ageMs: Math.round(clock.monotonic() - command.startedAt),
      lockedKeys,
      stagedChunks,
      appliedChunks,
    };
  }
}
