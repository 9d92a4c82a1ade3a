/** A scenario's Redis client. A command is a line whose arguments are separated by spaces. */

import { encodeCommand } from '../../redis/support/encode-command.js';
import { type Plain, plain } from '../../redis/support/resp-client.js';
import { openRedisPort } from '../node/redis-port.js';
import type { Scenario } from './scenario.js';

/** Opens a connection. `replies` fills as replies and messages arrive. */
export function connect(scenario: Scenario, node: number) {
  const { process, resp } = scenario.node(node).running!;
  const replies: Plain[] = [];
  const connection = openRedisPort(resp!)(
    (reply) => replies.push(plain(reply)),
    (written) => process.defer(written),
  );
  const sendLines = (lines: readonly string[]): void => {
    const bytes = Buffer.concat(lines.map((line) => encodeCommand(line.split(' '))));
    process.receive('request', () => connection.onData(bytes));
  };
  return { replies, send: sendLines };
}

/** Sends a pipeline over a new connection, and returns its `replies`. */
export function send(scenario: Scenario, node: number, lines: readonly string[]): Plain[] {
  const connection = connect(scenario, node);
  connection.send(lines);
  return connection.replies;
}

export async function call(
  scenario: Scenario,
  node: number,
  lines: readonly string[],
): Promise<Plain[]> {
  const replies = send(scenario, node, lines);
  await scenario.until('every command has a reply', () => replies.length === lines.length);
  return replies;
}
