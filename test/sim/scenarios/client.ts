/** A scenario's client. It sends single attempts to a chosen node's router and never retries. */

import type { RoutedResponse } from '../../../src/cluster/router/types.js';
import { commandCode } from '../../../src/common/commands/table.js';
import { RkvError } from '../../../src/common/errors.js';
import type { EpochMs, MonoMs } from '../../../src/common/ids.js';
import type { Reply } from '../../../src/common/reply.js';
import {
  type Command,
  LINEARIZABLE,
  type ReadMode,
  type RequestId,
} from '../../../src/common/request.js';
import type { SimNode } from '../node/sim-node.js';

/** Server-side timeout of an attempt. */
const ATTEMPT_MS = 5_000;
/** Client ID in violation messages; greater than every node ID. */
export const CLIENT_ID = 100;

export const command = (name: string, ...args: readonly string[]): Command => ({
  code: commandCode(name),
  database: 0,
  args: args.map((arg) => Buffer.from(arg, 'latin1')),
});

/** Summarizes a reply as a string, or null for a missing key. */
export function replyText(reply: Reply): string | null {
  switch (reply.kind) {
    case 'null':
      return null;
    case 'item':
      return Buffer.from(reply.value).toString('latin1');
    case 'integer':
      return reply.value.toString();
    case 'written':
      return reply.applied ? 'done' : 'unchanged';
    default:
      return reply.kind;
  }
}

/** `reply` is null while the attempt is in flight. */
export interface Attempt {
  reply: RoutedResponse | null;
}

export class ScenarioClient {
  readonly #session: string;
  #next = 1;

  constructor(session: string) {
    this.#session = session;
  }

  /**
   * Returns the next request ID, which acknowledges all earlier ones. Falls back to the wall clock
   * if the node does not know cluster time yet.
   */
  nextRequestId(node: SimNode): RequestId {
    const sequence = this.#next++;
    const { grpc, process } = node.running ?? {};
    const firstAttemptAt = Math.floor(grpc?.now() ?? process?.wall() ?? 0) as EpochMs;
    return { session: this.#session, sequence, ackWatermark: sequence, firstAttemptAt };
  }

  attempt(
    node: SimNode,
    request: Command,
    requestId: RequestId | null,
    read: ReadMode = LINEARIZABLE,
  ): Attempt {
    const attempt: Attempt = { reply: null };
    const { grpc, process } = node.running ?? {};
    if (grpc == null || process === undefined || !process.alive) {
      attempt.reply = new RkvError('NOT_READY', `node ${node.id} is not serving`);
      return attempt;
    }
    process.receive('request', () => {
      const deadline = (process.monotonic() + ATTEMPT_MS) as MonoMs;
      grpc.router.execute({ command: request, requestId, read, deadline }, (reply) => {
        if (process.alive) attempt.reply = reply;
      });
    });
    return attempt;
  }
}
