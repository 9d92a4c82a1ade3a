/** How another API runs Redis commands: through a connection to the node's RESP server that has no socket. */

import type { Socket } from 'node:net';
import type { Caller } from './auth/caller.js';

/** The client's end of an in-process RESP2 connection. */
export interface GatewayConnection {
  readonly caller: Caller;
  readonly isClosed: boolean;
  /** Sends RESP-encoded commands as one pipeline. */
  send(chunks: readonly Buffer[]): void;
  /**
   * Resolves with the next few kilobytes of replies, or with null once the connection has closed.
   * Replies that are not received count against the server's output limits. Calls must not overlap.
   */
  receive(): Promise<Buffer | null>;
  /** As on a socket, the writes that were sent still run. */
  close(): void;
}

export interface RedisGateway {
  /**
   * @param origin - The client's socket, whose address the connection shows in logs and CLIENT LIST.
   * @param onClose - Called once, whichever side closes the connection.
   * @throws {RkvError} `OVERLOADED` at the connection limit, or `NOT_READY` during shutdown.
   */
  connect(origin: Socket, caller: Caller, onClose: () => void): GatewayConnection;
  /**
   * Whether a command blocks, or leaves state on its connection.
   *
   * @param tokens - The command's name and first arguments, including all options of a stream read.
   */
  needsOwnConnection(tokens: readonly string[]): boolean;
  /**
   * Returns the error for a command that is too large, or null. Sending it would close the connection.
   *
   * @param tokenCount - The number of arguments, including the command's name.
   * @param bytes - The length of the command's RESP encoding.
   */
  checkSize(tokenCount: number, bytes: number): string | null;
}
