/**
 * The RESP server's side of `RedisGateway`. See docs/internals/connections.md#the-rest-protocol.
 */

import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import type { Caller } from '../server/auth/caller.js';
import type { GatewayConnection } from '../server/redis-gateway.js';
import type { ClientSocket } from './connection/client.js';
import { HTTP_TOKENS } from './pipeline/pipeline.js';
import type { CommandRegistry } from './registry.js';

/** Below the size of a socket read, since a connection expects more input after a full one. */
const SEND_BYTES = 32 * 1024;
const RECEIVE_BYTES = 8 * 1024;

/** A socket to the RESP server, and a `GatewayConnection` to its client. */
export class GatewaySocket extends Duplex implements ClientSocket, GatewayConnection {
  readonly caller: Caller;
  readonly remoteAddress;
  readonly remotePort;
  readonly localAddress;
  readonly localPort;
  /** The rest of the server's current write, last chunk first. */
  #output: Buffer[] = [];
  #onWritten: (() => void) | null = null;
  #onOutput: (() => void) | null = null;

  constructor(origin: Socket, caller: Caller) {
    super();
    this.caller = caller;
    this.remoteAddress = origin.remoteAddress;
    this.remotePort = origin.remotePort;
    this.localAddress = origin.localAddress;
    this.localPort = origin.localPort;
  }

  get isClosed(): boolean {
    return !this.writable;
  }

  send(chunks: readonly Buffer[]): void {
    for (const chunk of chunks) {
      for (let at = 0; at < chunk.length; at += SEND_BYTES)
        this.push(chunk.subarray(at, at + SEND_BYTES));
    }
  }

  async receive(): Promise<Buffer | null> {
    if (this.#output.length === 0 && !this.destroyed) {
      await new Promise<void>((resolve) => {
        this.#onOutput = resolve;
      });
    }
    const chunk = this.#output.pop();
    if (chunk === undefined) return null;
    // The server reuses its buffers once a write has completed.
    const copy = Buffer.from(chunk.subarray(0, RECEIVE_BYTES));
    if (copy.length < chunk.length) this.#output.push(chunk.subarray(copy.length));
    else if (this.#output.length === 0) this.#onWritten?.();
    return copy;
  }

  close(): void {
    this.destroy();
  }

  destroySoon(): void {
    this.end(() => this.destroy());
  }

  setTimeout(): void {
    // The API that owns the client's socket times out a client that does not read.
  }

  override _read(): void {
    // `send` pushes all input at once.
  }

  override _writev(writes: { chunk: Buffer }[], onWritten: () => void): void {
    this.#output = writes.map(({ chunk }) => chunk).reverse();
    this.#onWritten = onWritten;
    this.#wakeReceiver();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#output = [];
    this.#wakeReceiver();
    done(error);
  }

  #wakeReceiver(): void {
    this.#onOutput?.();
    this.#onOutput = null;
  }
}

/** The commands of the `connection` group that no later command depends on. */
const STATELESS = /^(ping|echo|client\|(setinfo|list|kill|pause|unpause|unblock|help))$/;
/** The commands of other groups that change the mode of a connection. */
const STATEFUL = /^([ps]?(un)?subscribe|monitor|readonly|readwrite|asking)$/;

/** See `RedisGateway.needsOwnConnection`. */
export function needsOwnConnection(registry: CommandRegistry, tokens: readonly string[]): boolean {
  const name = tokens[0]?.toLowerCase() ?? '';
  const command = registry.byName.get(name);
  if (command === undefined) return HTTP_TOKENS.has(name);
  const { spec, fullName } = command.subcommands?.get(tokens[1]?.toLowerCase() ?? '') ?? command;
  if (spec.kind === 'data')
    return spec.flags.includes('blocking') && (spec.group !== 'stream' || mayBlock(tokens));
  if (spec.group === 'connection') return !STATELESS.test(fullName);
  return spec.group === 'transactions' || STATEFUL.test(fullName);
}

/** False if the options of an XREAD or XREADGROUP end without BLOCK. */
function mayBlock(tokens: readonly string[]): boolean {
  for (let i = 1; i < tokens.length; i++) {
    const option = tokens[i]!.toUpperCase();
    if (option === 'BLOCK' || option === 'STREAMS') return option === 'BLOCK';
    if (option === 'GROUP') i += 2;
  }
  return true;
}
