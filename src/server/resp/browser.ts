/** A browser at the door of Redis clients. */
import type { Command } from './codec/command.js';

/**
 * A web page can make a browser send a request here whose body is commands. So whoever begins like
 * HTTP is cut off, as Redis does (its processCommand).
 */
const HTTP_WORDS: ReadonlySet<string> = new Set(['post', 'host:']);
export const HTTP_REFUSED = 'HTTP spoken to the Redis door, closed: a web page may be behind it';

export const speaksHttp = (parsed: Command): boolean =>
  parsed.length(0) <= 5 && HTTP_WORDS.has(parsed.latin1(0).toLowerCase());
