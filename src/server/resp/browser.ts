/** A browser at the door of Redis clients. */
import type { Command } from './codec/command.js';

/**
 * A web page can make a browser POST commands to this port (cross-protocol scripting). Like Redis's
 * processCommand, close any connection that looks like HTTP.
 */
const HTTP_TOKENS: ReadonlySet<string> = new Set(['post', 'host:']);
const HTTP_REFUSED =
  'closed a Redis connection that sent HTTP: possible cross-protocol scripting attack';

const looksLikeHttp = (parsed: Command): boolean =>
  parsed.length(0) <= 5 && HTTP_TOKENS.has(parsed.latin1(0).toLowerCase());
