/** A scenario's client. It sends single attempts to a chosen node's router and never retries. */

import { isErrorReply, type Reply } from '../../../src/api/reply.js';
import {
  type Command,
  LINEARIZABLE,
  type ReadMode,
  type RequestId,
} from '../../../src/api/request.js';
import type { RoutedResponse } from '../../../src/cluster/router/types.js';
import { RkvError } from '../../../src/common/errors.js';
import type { EpochMs, MonoMs } from '../../../src/common/time.js';
import { toRequest } from '../../../src/kv/request.js';
import type { SimNode } from '../node/sim-node.js';

/** Server-side timeout of an attempt. */
const ATTEMPT_MS = 5_000;
/** Client ID in violation messages; greater than every node ID. */
export const CLIENT_ID = 100;

export const command = (name: string, ...args: readonly string[]): Command => ({
  name,
  database: 0,
  args: args.map((arg) => Buffer.from(arg, 'latin1')),
});

/** Summarizes a reply as a string, or null for a missing key. Throws an error reply. */
export function replyText(reply: Reply): string | null {
  if (isErrorReply(reply)) throw new Error(`the command failed: ${reply.text}`);
  if (reply instanceof Uint8Array) return Buffer.from(reply).toString('latin1');
  return reply === null ? null : String(reply);
}

/** `reply` is undefined while the attempt is in flight. */
export interface Attempt {
  reply: RoutedResponse | undefined;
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
    const attempt: Attempt = { reply: undefined };
    const { grpc, process } = node.running ?? {};
    if (grpc == null || process === undefined || !process.alive) {
      attempt.reply = new RkvError('NOT_READY', `node ${node.id} is not serving`);
      return attempt;
    }
    process.receive('request', () => {
      const deadline = (process.monotonic() + ATTEMPT_MS) as MonoMs;
      grpc.router.execute({ work: toRequest(request), requestId, read, deadline }, (reply) => {
        if (process.alive) attempt.reply = reply;
      });
    });
    return attempt;
  }
}
