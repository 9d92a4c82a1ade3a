/** Converts RESP2 replies to the JSON body of a REST response, piece by piece. */

import { StringDecoder } from 'node:string_decoder';
import type { CommandList } from './commands.js';
import { type BulkPart, RespScanner, type Token } from './resp-scanner.js';

export type RequestKind = 'command' | 'pipeline' | 'multi-exec';
export type Encoding = 'utf8' | 'base64';

export const errorJson = (error: string): string => JSON.stringify({ error });

/** Formats one `{"result": …}` or `{"error": …}` per command. Only a single command's is not in an array. */
export class ResultFormatter {
  /** Set if the request has failed as a whole. The text is then meaningless. */
  failure: string | null = null;
  /** Whether the last reply has ended. */
  isDone = false;
  readonly #kind: RequestKind;
  readonly #commands: Pick<CommandList, 'count' | 'refusals'>;
  readonly #encoding: Encoding;
  readonly #scanner = new RespScanner();
  /** Holds the bytes of a character, or of a base64 group, that continues in the next part. */
  #decoder: StringDecoder | null = null;
  /** The tokens before a transaction's first result: a QUEUED per command, and the start of EXEC's array. */
  #tokensToSkip: number;
  #results = 0;
  #depth = 0;
  #separator = '';
  #text: string;

  constructor(
    kind: RequestKind,
    commands: Pick<CommandList, 'count' | 'refusals'>,
    encoding: Encoding,
  ) {
    this.#kind = kind;
    this.#commands = commands;
    this.#encoding = encoding;
    this.#text = kind === 'command' ? '' : '[';
    this.#tokensToSkip = kind === 'multi-exec' ? commands.count + 1 : 0;
    if (this.#tokensToSkip === 0) this.#advance();
  }

  get length(): number {
    return this.#text.length;
  }

  /** Returns the text that has been formatted since the last call. */
  take(): string {
    const text = this.#text;
    this.#text = '';
    return text;
  }

  push(chunk: Buffer): void {
    for (const token of this.#scanner.scan(chunk)) {
      // Only the end of EXEC's array can follow the last result.
      if (this.isDone) return;
      if (this.#tokensToSkip > 0) this.#skip(token);
      else this.#format(token);
    }
  }

  #skip(token: Token): void {
    // The first error says why the transaction is discarded, which EXECABORT does not.
    if (token.kind === 'error') this.failure ??= token.text;
    if (--this.#tokensToSkip > 0) return;
    if (token.kind === 'error') this.isDone = true;
    else this.#advance();
  }

  #format(token: Token): void {
    const isOutermost = this.#depth === 0;
    const startsValue = token.kind === 'bulk' ? token.isFirst : token.kind !== 'array-end';
    const endsValue = token.kind === 'bulk' ? token.isLast : token.kind !== 'array-start';
    if (startsValue) this.#text += this.#separator;
    if (startsValue && isOutermost)
      this.#text += token.kind === 'error' ? '{"error":' : '{"result":';
    if (token.kind === 'error' && isOutermost && this.#kind === 'command')
      this.failure = token.text;
    this.#text += this.#toJson(token, isOutermost);
    this.#separator = endsValue ? ',' : '';
    if (token.kind === 'array-start') this.#depth++;
    if (token.kind === 'array-end') this.#depth--;
    if (!endsValue || this.#depth > 0) return;
    this.#text += '}';
    this.#results++;
    this.#advance();
  }

  #toJson(token: Token, isOutermost: boolean): string {
    switch (token.kind) {
      case 'array-start':
        return '[';
      case 'array-end':
        return ']';
      case 'null':
        return 'null';
      case 'integer':
        return token.text;
      case 'bulk':
        return this.#bulkToJson(token);
      case 'status':
      case 'error': {
        // Clients decode every string except a command's error or OK.
        const isPlain = isOutermost && (token.kind === 'error' || token.text === 'OK');
        return JSON.stringify(
          isPlain ? token.text : Buffer.from(token.text).toString(this.#encoding),
        );
      }
    }
  }

  #bulkToJson({ bytes, isFirst, isLast }: BulkPart): string {
    if (isFirst && isLast) return JSON.stringify(bytes.toString(this.#encoding));
    this.#decoder ??= new StringDecoder(this.#encoding);
    const quoted = JSON.stringify(isLast ? this.#decoder.end(bytes) : this.#decoder.write(bytes));
    return quoted.slice(isFirst ? 0 : 1, isLast ? undefined : -1);
  }

  /** Moves on to the next command that was sent, or to the end. */
  #advance(): void {
    const { count, refusals } = this.#commands;
    for (; refusals.has(this.#results); this.#results++) {
      this.#text += this.#separator + errorJson(refusals.get(this.#results)!);
      this.#separator = ',';
    }
    this.isDone = this.#results === count;
    if (this.isDone && this.#kind !== 'command') this.#text += ']';
  }
}
