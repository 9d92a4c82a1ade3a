/** The quoting of redis-cli and of inline (telnet-style) requests. */

/** Vertical tab and form feed are skipped between tokens, but do not end one. A quote may open in the middle of a token. */
const TOKEN_START = /[\t-\r ]*([^ \t\r\n"']*)(["']?)/y;
const SPACE_OR_END = /^[\t-\r ]?$/;
const HEX_ESCAPE = /^x[\da-fA-F]{2}$/;
const ESCAPES: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', b: '\b', a: '\x07' };

/**
 * Decodes a quoted string that begins at `start` into `out`. A regular expression would overflow its
 * stack on millions of escapes. Returns null if the quote is not closed.
 */
function readQuoted(
  line: string,
  start: number,
  quote: string,
  out: Buffer,
): [text: string, end: number] | null {
  let length = 0;
  for (let at = start; at < line.length;) {
    let char = line[at++]!;
    if (char === quote) return [out.toString('latin1', 0, length), at];
    if (char === '\\' && quote === '"' && at < line.length) {
      const isHex = line[at] === 'x' && HEX_ESCAPE.test(line.slice(at, at + 3));
      char = isHex
        ? String.fromCharCode(Number.parseInt(line.slice(at + 1, at + 3), 16))
        : (ESCAPES[line[at]!] ?? line[at]!);
      at += isHex ? 3 : 1;
    } else if (char === '\\' && line[at] === "'") char = line[at++]!;
    out[length++] = char.charCodeAt(0);
  }
  return null;
}

/**
 * Splits a line into its arguments. Both are latin1. Returns null for unbalanced quotes.
 *
 * The rules are those of Redis's `sdssplitargs`. Whitespace separates tokens. Double quotes support
 * \n \r \t \b \a, \xHH and escaping any other character; single quotes support only \'. A closing
 * quote must be followed by whitespace or the end of the line.
 */
export function splitArgs(line: string): string[] | null {
  const tokens: string[] = [];
  let scratch: Buffer | undefined;
  for (let at = 0; ;) {
    TOKEN_START.lastIndex = at;
    const [whole, unquoted = '', quote = ''] = TOKEN_START.exec(line)!;
    at += whole.length;
    if (quote === '') {
      if (unquoted === '') return tokens;
      tokens.push(unquoted);
      continue;
    }
    scratch ??= Buffer.allocUnsafe(line.length);
    const quoted = readQuoted(line, at, quote, scratch);
    if (quoted === null || !SPACE_OR_END.test(line.charAt(quoted[1]))) return null;
    tokens.push(unquoted + quoted[0]);
    at = quoted[1];
  }
}
