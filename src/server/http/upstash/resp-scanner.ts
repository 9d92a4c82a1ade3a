/** Splits the node's own RESP2 replies into tokens, without ever holding a whole reply. */

export type Token =
  | { readonly kind: 'array-start' | 'array-end' | 'null' }
  | { readonly kind: 'status' | 'error' | 'integer'; readonly text: string }
  | BulkPart;

/** A bulk string arrives in one or more parts. */
export interface BulkPart {
  readonly kind: 'bulk';
  readonly bytes: Buffer;
  readonly isFirst: boolean;
  readonly isLast: boolean;
}

const CRLF_BYTES = 2;
const LINE_FEED = 0x0a;

export class RespScanner {
  /** The parts of a line whose end has not arrived. */
  readonly #lineParts: Buffer[] = [];
  /** For each open array, outermost first, the number of items that have not ended. */
  readonly #remainingItems: number[] = [];
  /** What is left of the current bulk string, including its CRLF. */
  #remainingBytes = 0;
  #isFirstPart = true;

  /** @param chunk - The next bytes, which may end anywhere. Tokens refer to it. */
  scan(chunk: Buffer): Token[] {
    const tokens: Token[] = [];
    for (let at = 0; at < chunk.length;)
      at =
        this.#remainingBytes > 0
          ? this.#scanBulk(chunk, at, tokens)
          : this.#scanLine(chunk, at, tokens);
    return tokens;
  }

  #scanBulk(chunk: Buffer, start: number, tokens: Token[]): number {
    const bytes = chunk.subarray(start, start + Math.max(0, this.#remainingBytes - CRLF_BYTES));
    const end = Math.min(chunk.length, start + this.#remainingBytes);
    this.#remainingBytes -= end - start;
    const isLast = this.#remainingBytes === 0;
    tokens.push({ kind: 'bulk', bytes, isFirst: this.#isFirstPart, isLast });
    this.#isFirstPart = isLast;
    if (isLast) this.#endValue(tokens);
    return end;
  }

  #scanLine(chunk: Buffer, start: number, tokens: Token[]): number {
    const end = chunk.indexOf(LINE_FEED, start) + 1;
    if (end === 0) {
      this.#lineParts.push(chunk.subarray(start));
      return chunk.length;
    }
    const line =
      this.#lineParts.length === 0
        ? chunk.toString('utf8', start, end)
        : Buffer.concat([...this.#lineParts.splice(0), chunk.subarray(start, end)]).toString();
    this.#onLine(line[0]!, line.slice(1, -CRLF_BYTES), tokens);
    return end;
  }

  #onLine(type: string, text: string, tokens: Token[]): void {
    if (type === '+') tokens.push({ kind: 'status', text });
    else if (type === '-') tokens.push({ kind: 'error', text });
    else if (type === ':') tokens.push({ kind: 'integer', text });
    else if (text === '-1') tokens.push({ kind: 'null' });
    else if (type === '$') {
      this.#remainingBytes = Number(text) + CRLF_BYTES;
      return;
    } else if (text === '0') tokens.push({ kind: 'array-start' }, { kind: 'array-end' });
    else {
      tokens.push({ kind: 'array-start' });
      this.#remainingItems.push(Number(text));
      return;
    }
    this.#endValue(tokens);
  }

  #endValue(tokens: Token[]): void {
    const remaining = this.#remainingItems;
    while (remaining.length > 0 && --remaining[remaining.length - 1]! === 0) {
      remaining.pop();
      tokens.push({ kind: 'array-end' });
    }
  }
}
