/**
 * Authenticates every HTTP request before its body is read, and stops other websites from reaching
 * a node through the user's browser.
 */
import type { IncomingHttpHeaders } from 'node:http';
import { isIP } from 'node:net';
import type { FastifyInstance, FastifyRequest } from 'fastify';
import { must } from '../../common/assert.js';
import { RkvError } from '../../common/errors.js';
import { peerAddress } from '../../common/listener.js';
import type { AccessControl } from '../auth/access-control.js';
import type { Caller } from '../auth/caller.js';
import { checkRule, HTTP_RULES, type Rule } from '../auth/rules.js';

declare module 'fastify' {
  interface FastifyRequest {
    /** Not set on public routes. */
    caller: Caller;
    /** The client's `host:port`, which a closed socket no longer reports. Empty without access control. */
    peer: string;
  }
  interface FastifyContextConfig {
    rule?: Rule;
    /** The route's key in `HTTP_RULES`. Unlike a URL, it has only one spelling. */
    name?: string;
    /** Skips the Host check, for monitoring routes that reveal no keys or values. */
    anyHost?: boolean;
    /** Skips the Origin check, for static files. A browser sends Origin for a module script. */
    anyOrigin?: boolean;
    /** Takes the credentials as a bearer token, and needs one even in a cluster without users. */
    bearerToken?: boolean;
  }
}

/** Call before adding routes. Adding one that has no rule then throws. */
export function authorizeRequests(app: FastifyInstance, auth: AccessControl): void {
  app.decorateRequest('caller');
  app.decorateRequest('peer', '');

  app.addHook('onRoute', (route) => {
    const name = `${route.method === 'HEAD' ? 'GET' : route.method} ${route.url}`;
    const rule = must(HTTP_RULES.get(name), `entry for ${name} in HTTP_RULES`);
    route.config = { ...route.config, rule, name };
  });

  app.addHook('onRequest', (request, reply, done) => {
    // Only the not-found handler has no rule.
    const { rule = 'user', name = '', bearerToken } = request.routeOptions.config;
    if (rule === 'public') return done();
    const { headers, method, url, socket } = request;
    const address = auth.isEnabled ? peerAddress(socket) : '';
    const connection = app.connections.requesterOf(socket);
    const header = bearerToken ? bearerToBasic(headers.authorization) : headers.authorization;
    const onCaller = (caller: Caller): void => {
      const refusal = app.connections.setUser(socket, caller.isAuthenticated ? caller.user : null);
      const denial = refusal ?? checkRule(caller, rule, name);
      if (rule !== 'user' && denial !== null)
        auth.audit(caller, address, `${method} ${url}`, denial);
      if (denial?.code === 'UNAUTHENTICATED' && !bearerToken && !isFromBrowser(headers))
        reply.header('www-authenticate', 'Basic realm="rkv", charset="UTF-8"');
      request.caller = caller;
      request.peer = address;
      done(denial ?? undefined);
    };
    auth.authenticate(header, address, connection, connection, onCaller, name);
  });

  app.addHook('preHandler', (request, _reply, done) => {
    const { caller, method } = request;
    // A client could otherwise hold a body back until after its user was revoked.
    const denial = caller?.check([]) ?? null;
    // The dashboard polls, so permitted reads would flood the audit log.
    if (auth.isEnabled && method !== 'GET') {
      const { rule } = request.routeOptions.config;
      if (rule === 'admin' || rule === 'backup') {
        const target = Object.assign({}, request.query, request.params, schemaBody(request));
        auth.audit(caller, request.peer, `${method} ${request.url}`, denial, target);
      }
    }
    done(denial ?? undefined);
  });
}

/**
 * A browser must never get a Basic challenge. It would prompt for a password, and add that to every
 * request to this node until it exits. The dashboard's "Sign out" cannot make it forget one.
 *
 * Browsers send Fetch Metadata only to HTTPS and loopback addresses. Elsewhere, a navigation has
 * `Upgrade-Insecure-Requests`, and the dashboard's requests have `X-Requested-With`.
 */
const isFromBrowser = (headers: IncomingHttpHeaders): boolean =>
  'sec-fetch-site' in headers ||
  'upgrade-insecure-requests' in headers ||
  'x-requested-with' in headers;

/**
 * A token holds the same as Basic credentials. Unlike those, a browser never adds it by itself, and a
 * page of another origin could add it only after a CORS preflight, which a node never approves.
 *
 * @throws {RkvError} `UNAUTHENTICATED` without a token.
 */
function bearerToBasic(header = ''): string {
  if (/^bearer +\S/i.test(header)) return `Basic${header.slice('bearer'.length)}`;
  throw new RkvError('UNAUTHENTICATED', 'send the header "Authorization: Bearer TOKEN"', {
    hint: 'the token is base64 of user:password, or any text if the cluster has no users',
  });
}

/** A route without a schema ignores its body, which could otherwise falsify the audit entry. */
const schemaBody = ({ body, routeOptions }: FastifyRequest): unknown =>
  routeOptions.schema?.body === undefined ? undefined : body;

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
  // A reverse proxy may rewrite Host, so that it no longer equals Origin. Browsers send a custom
  // header to another origin only after a CORS preflight, which a node never approves.
  // The value matters, because Android's WebView adds this header to the requests of any page.
  const isDashboard = headers['x-requested-with'] === 'dashboard';
  if (site === 'same-origin' || (site === undefined && isDashboard)) return;
  const isForeign =
    origin === undefined
      ? // Images, scripts and frames carry no Origin. Following a link is harmless.
        (site === 'cross-site' || site === 'same-site') && destination !== 'document'
      : origin !== `http://${host}` && origin !== `https://${host}`;
  if (isForeign) throw new RkvError('NOT_ALLOWED', 'cross-origin requests are not allowed');
}
