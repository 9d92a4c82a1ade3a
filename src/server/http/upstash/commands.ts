/** Converts the commands of a REST request to RESP. */

import { RkvError } from '../../../common/errors.js';
import type { Steps } from '../../../common/steps.js';
import type { RedisGateway } from '../../redis-gateway.js';
import { JsonParser } from '../json.js';

const MAX_COMMANDS = 100_000;
/** Text is converted to bytes in pieces of about this length. */
const CHUNK_LENGTH = 16 * 1024;
/** How much of a command `RedisGateway.needsOwnConnection` gets to see. */
const HEAD = { tokens: 16, tokenLength: 32 };

const EMPTY = 'ERR empty command';
const NULL_ARGUMENT = 'ERR null arguments are not supported';
const NEEDS_CONNECTION =
  'ERR this command blocks or needs its own connection, so it is not available over REST';

type CommandChecks = Pick<RedisGateway, 'needsOwnConnection' | 'checkSize'>;

export const encodeCommand = (tokens: readonly Buffer[]): Buffer[] => [
  Buffer.from(`*${tokens.length}\r\n`),
  ...tokens.flatMap((token) => [Buffer.from(`$${token.length}\r\n`), token, Buffer.from('\r\n')]),
];

/** Collects a whole request before any of it runs, so that malformed input changes nothing. */
export class CommandList {
  /** The number of commands, including the refused ones. */
  count = 0;
  /** The errors of the commands that must not be sent, by position. */
  readonly refusals = new Map<number, string>();
  readonly #gateway: CommandChecks;
  readonly #reserve: (bytes: number) => void;
  #chunks: Buffer[] = [];
  /** The encoded commands that follow `#chunks`. */
  #text = '';

  /** @param reserve - Charges memory to the client, or throws. */
  constructor(gateway: CommandChecks, reserve: (bytes: number) => void) {
    this.#gateway = gateway;
    this.#reserve = reserve;
  }

  /** Returns the RESP encoding of the commands that were not refused, and forgets it. */
  take(): Buffer[] {
    this.#flush();
    return this.#chunks.splice(0);
  }

  add(tokens: readonly Buffer[]): void {
    const head = tokens
      .slice(0, HEAD.tokens)
      .map((token) => token.toString('latin1', 0, HEAD.tokenLength));
    const encoded = Buffer.concat(encodeCommand(tokens));
    if (!this.#admit(this.#refusalOf(head, tokens.length, encoded.length))) return;
    this.#flush();
    this.#chunks.push(encoded);
  }

  /**
   * Adds a JSON array of strings, numbers and booleans or, if `isList`, an array of such arrays.
   *
   * @throws {RkvError} `USAGE` or `LIMIT`, from a step.
   */
  *addJson(body: Buffer, isList: boolean): Steps {
    const json = new JsonParser(body);
    if (isList) {
      if (!json.accept('['))
        throw new RkvError('USAGE', 'the body must be a JSON array of commands');
      for (let count = 0; json.hasNextItem(count); count++) yield* this.#addJsonCommand(json);
    } else yield* this.#addJsonCommand(json);
    json.expectEnd();
  }

  *#addJsonCommand(json: JsonParser): Steps {
    if (!json.accept('['))
      throw new RkvError('USAGE', 'a command must be a JSON array, such as ["GET", "key"]');
    if (json.isStepOver()) yield;
    const head: string[] = [];
    const chunks: Buffer[] = [];
    let text = '';
    let count = 0;
    let bytes = 0;
    let hasNull = false;
    for (; json.hasNextItem(count); count++) {
      if (json.isStepOver()) yield;
      const token = yield* json.scalarText();
      hasNull ||= token === null;
      if (token === null) continue;
      if (head.length < HEAD.tokens) head.push(token.slice(0, HEAD.tokenLength));
      const tokenBytes = Buffer.byteLength(token);
      const prefix = `$${tokenBytes}\r\n`;
      text += `${prefix}${token}\r\n`;
      bytes += prefix.length + tokenBytes + '\r\n'.length;
      if (text.length < CHUNK_LENGTH) continue;
      chunks.push(this.#toChunk(text));
      text = '';
    }
    const header = `*${count}\r\n`;
    const refusal = hasNull ? NULL_ARGUMENT : this.#refusalOf(head, count, header.length + bytes);
    if (!this.#admit(refusal)) return;
    this.#text += header;
    if (chunks.length > 0 || this.#text.length >= CHUNK_LENGTH) this.#flush();
    this.#chunks.push(...chunks);
    this.#text += text;
  }

  #refusalOf(head: readonly string[], tokenCount: number, bytes: number): string | null {
    if (head.length === 0) return EMPTY;
    if (this.#gateway.needsOwnConnection(head)) return NEEDS_CONNECTION;
    return this.#gateway.checkSize(tokenCount, bytes);
  }

  /** Counts a command, and returns whether to send it. */
  #admit(refusal: string | null): boolean {
    if (this.count === MAX_COMMANDS)
      throw new RkvError('LIMIT', `the request has more than ${MAX_COMMANDS} commands`);
    if (refusal !== null) {
      this.#reserve(refusal.length);
      this.refusals.set(this.count, refusal);
    }
    this.count++;
    return refusal === null;
  }

  #flush(): void {
    if (this.#text !== '') this.#chunks.push(this.#toChunk(this.#text));
    this.#text = '';
  }

  #toChunk(text: string): Buffer {
    const chunk = Buffer.from(text);
    this.#reserve(chunk.length);
    return chunk;
  }
}
