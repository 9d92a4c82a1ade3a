/** Stops other websites from reaching a node through the user's browser. */
import type { IncomingHttpHeaders } from 'node:http';
import { isIP } from 'node:net';
import { RkvError } from '../../common/errors.js';

declare module 'fastify' {
  interface FastifyContextConfig {
    /** Skips the Host check, for monitoring routes that reveal no keys or values. */
    anyHost?: boolean;
  }
}

/**
 * Checks Host against DNS rebinding, which needs a name that the attacker controls, and Origin and
 * Fetch Metadata against cross-site request forgery. Clients other than browsers send only Host.
 *
 * @param allowedHosts - Lowercase host names without ports, or `*`.
 * @throws {RkvError} `NOT_ALLOWED`.
 */
export function checkSameOrigin(
  headers: IncomingHttpHeaders,
  allowedHosts: readonly string[],
): void {
  // HTTP/1.0 health checkers omit Host. Browsers never do.
  const host = headers.host?.toLowerCase() ?? 'localhost';
  const name = host.replace(/:\d+$/, '').replace(/^\[(.*)\]$/, '$1');
  const isListed = allowedHosts.includes(name) || allowedHosts.includes('*');
  if (!isListed && name !== 'localhost' && isIP(name) === 0) {
    throw new RkvError('NOT_ALLOWED', `this node does not serve the host name '${name}'`, {
      hint: 'add the name to --http-allowed-hosts',
    });
  }
  const { origin, 'sec-fetch-site': site, 'sec-fetch-dest': destination } = headers;
  const isForeign =
    origin === undefined
      ? // Images, scripts and frames carry no Origin. Following a link is harmless.
        (site === 'cross-site' || site === 'same-site') && destination !== 'document'
      : origin !== `http://${host}` && origin !== `https://${host}`;
  if (isForeign) throw new RkvError('NOT_ALLOWED', 'cross-origin requests are not allowed');
}
