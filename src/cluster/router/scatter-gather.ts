/** Sends a keyspace-wide command to every shard and merges the replies. */

import { RkvError } from '../../common/errors.js';
import type { Reply } from '../../common/reply.js';
import { type CommandSpec, isWrite } from '../../kv/commands/spec.js';
import type { Part } from './partition.js';
import type { RoutedResponse } from './types.js';

export type SendPart = (
  part: Part,
  done: (response: RoutedResponse) => void,
  onRepartition: ((parts: readonly Part[]) => void) | null,
) => void;

/**
 * The parts are not atomic. If one fails, the command fails with `OUTCOME_UNKNOWN` if any write may
 * have been applied, or else with the first error.
 */
export function scatterGather(
  spec: CommandSpec,
  merge: (replies: readonly Reply[]) => Reply,
  parts: readonly Part[],
  send: SendPart,
  done: (response: RoutedResponse) => void,
): void {
  const replies: Reply[] = [];
  let remaining = 1;
  let error: RkvError | null = null;
  const onResponse = (response: RoutedResponse): void => {
    if (!(response instanceof RkvError)) replies.push(response);
    else if (error === null || response.kind === 'unknown') error = response;
    if (--remaining > 0) return;
    if (error === null) done(merge(replies));
    else if (isWrite(spec) && replies.length > 0 && error.kind === 'refused') {
      const message = `the command was only partly applied because one shard rejected it: ${error.message}`;
      done(new RkvError('OUTCOME_UNKNOWN', message, { cause: error }));
    } else done(error);
  };
  const replaceWith = (children: readonly Part[]): void => {
    remaining += children.length - 1;
    for (const child of children) send(child, onResponse, replaceWith);
  };
  replaceWith(parts);
}
