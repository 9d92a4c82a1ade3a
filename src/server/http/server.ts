/** The HTTP server. It is imported lazily, so that only running nodes load Fastify. */

import { once } from 'node:events';
import type { AddressInfo, Server, Socket } from 'node:net';
import swagger from '@fastify/swagger';
import Fastify, { type FastifyError } from 'fastify';
import { MAX_KEY_BYTES } from '../../api/limits.js';
import { splitAddress, withPort } from '../../common/address.js';
import { listenError, RkvError } from '../../common/errors.js';
import { listenOnIpv6Loopback, type TlsTerminator } from '../../common/listener.js';
import { recordRequest } from '../api.js';
import { addAdminRoutes, addBackupRoutes } from './admin-routes.js';
import { authorizeRequests, checkSameOrigin } from './authorize.js';
import { addDashboardRoutes } from './dashboard-routes.js';
import { Connections, limitBodies, serializePipelinedRequests } from './flow-control.js';
import { addIndexRoutes } from './index-routes.js';
import { addKvRoutes, KV_TAG } from './kv-routes.js';
import { addHealthRoutes, addMonitoringRoutes } from './monitoring-routes.js';
import { rejectConnection, sendProblem, toRequestError } from './problem.js';
import { type App, compileValidator, MAX_TIMEOUT_MS } from './schema.js';
import type { HttpServer, HttpServerOptions } from './types.js';
import { addUpstashRoutes } from './upstash/routes.js';
import { maskPath, parseQuery } from './url.js';
import { addWatchRoute } from './watch-route.js';

/** Fits the longest key with every byte percent-encoded, plus ordinary headers. */
const MAX_HEADER_BYTES = 3 * MAX_KEY_BYTES + 16 * 1024;
/** Closes a connection without traffic, including one whose client has stopped reading. */
const IDLE_TIMEOUT_MS = MAX_TIMEOUT_MS + 15_000;
const CLOSE_GRACE_MS = 2000;

/** @throws {RkvError} `PORT_TAKEN`, or `USAGE` for an address that is not local. */
export async function startHttpServer(options: HttpServerOptions): Promise<HttpServer> {
  const app = createApp(options);
  let stopping = false;

  serializePipelinedRequests(app);
  app.addHook('onRequest', (request, _reply, done) => {
    const { anyHost, anyOrigin } = request.routeOptions.config;
    const { headers } = request;
    checkSameOrigin(
      anyOrigin ? { host: headers.host } : headers,
      anyHost ? ['*'] : options.allowedHosts,
    );
    done(stopping ? new RkvError('NOT_READY', 'this node is stopping') : undefined);
  });
  authorizeRequests(app, options.auth);
  limitBodies(app);
  reportOutcomes(app, options);

  await app.register(swagger, {
    openapi: {
      openapi: '3.1.0',
      info: { title: 'rkv', version: options.release },
      components: { securitySchemes: { basic: { type: 'http', scheme: 'basic' } } },
      security: [{}, { basic: [] }],
    },
  });
  let openApi: Buffer | undefined;
  app.get('/openapi.json', { schema: { hide: true } }, async (_request, reply) => {
    // A relative server URL holds under a proxy's path prefix. The plugin rejects it as an option.
    openApi ??= Buffer.from(JSON.stringify({ ...app.swagger(), servers: [{ url: '.' }] }));
    reply.type('application/json; charset=utf-8');
    return openApi;
  });
  addKvRoutes(app, options);
  addWatchRoute(app, options);
  if (options.redisGateway) addUpstashRoutes(app, options.redisGateway);
  addAdminRoutes(app, options);
  addBackupRoutes(app, options);
  addHealthRoutes(app, options.isReady);
  addDashboardRoutes(app, options);
  addIndexRoutes(app, options);
  if (options.metricSources) addMonitoringRoutes(app, options.metricSources);
  await app.ready();
  if (options.terminateTls) enableTls(app.server, options.terminateTls);

  const { port, ipv6 } = await listen(app, options.listen);
  return {
    address: withPort(options.listen, port),
    async close() {
      stopping = true;
      const timer = setTimeout(() => app.server.closeAllConnections(), CLOSE_GRACE_MS);
      const ipv6Closed = ipv6 && once(ipv6.close(), 'close');
      await Promise.all([app.close(), ipv6Closed]).finally(() => clearTimeout(timer));
    },
  };
}

/** Moves the connection listeners, including Node's HTTP parser, behind the TLS handshake. */
function enableTls(server: Server, terminateTls: TlsTerminator): void {
  const listeners = server.listeners('connection');
  const accept = terminateTls((socket) => {
    for (const listener of listeners) listener.call(server, socket);
  });
  server.removeAllListeners('connection').on('connection', accept);
}

/** Connections to `::1` are handed to the main server, so that its limits and timeouts apply. */
async function listen(app: App, address: string): Promise<{ port: number; ipv6: Server | null }> {
  const { host, port: requestedPort } = splitAddress(address);
  try {
    // For `localhost`, Fastify would open a second server that has none of our limits.
    await app.listen({ host: host === 'localhost' ? '127.0.0.1' : host, port: requestedPort });
    const { port } = app.server.address() as AddressInfo;
    const accept = (socket: Socket) => app.server.emit('connection', socket);
    const socketOptions = { noDelay: true, allowHalfOpen: true };
    return { port, ipv6: await listenOnIpv6Loopback(address, port, accept, socketOptions) };
  } catch (error) {
    await app.close();
    throw listenError(address, 'HTTP', error);
  }
}

function createApp(options: HttpServerOptions): App {
  const { receiveTimeoutMs } = options.limits;
  const connections = new Connections(options);
  const app: App = Fastify({
    http: {
      maxHeaderSize: MAX_HEADER_BYTES,
      requestTimeout: receiveTimeoutMs,
      connectionsCheckingInterval: Math.ceil(receiveTimeoutMs / 4),
    },
    requestTimeout: receiveTimeoutMs,
    connectionTimeout: IDLE_TIMEOUT_MS,
    keepAliveTimeout: IDLE_TIMEOUT_MS,
    return503OnClosing: false,
    rewriteUrl: maskPath,
    routerOptions: { querystringParser: parseQuery },
    // Unlike setValidatorCompiler, this stops Fastify from loading Ajv. The cast is needed because
    // its declarations only describe the default factories.
    schemaController: {
      compilersFactory: {
        buildValidator: () => compileValidator as never,
        // Response schemas only document. Serializing by schema would drop fields that they omit.
        buildSerializer: () => () => (data) => JSON.stringify(data),
      },
    },
    clientErrorHandler(error, socket) {
      if (error.code !== 'ECONNRESET') connections.warn(socket, error.code);
      rejectConnection(error, socket);
    },
    frameworkErrors: (error, _request, reply) => sendProblem(reply, toRequestError(error)),
  }).withTypeProvider();
  connections.attach(app.server);
  app.decorate('connections', connections).decorate('scheduler', options.scheduler);
  return app;
}

/** Turns errors into problem responses, and reports each request to the log and the metrics. */
function reportOutcomes(app: App, { logger, metrics }: HttpServerOptions): void {
  app.decorateReply('outcome', 'OK');

  app.setErrorHandler((thrown: FastifyError, { socket }, reply) => {
    // The client disconnected before the first byte of a streamed response.
    if (thrown.code === 'ERR_STREAM_PREMATURE_CLOSE') return void reply.hijack();
    const error = toRequestError(thrown);
    if (error.code === 'INTERNAL') logger.error({ error: thrown.stack }, 'HTTP request failed');
    if (error.kind === 'usage' || error.code === 'OVERLOADED')
      app.connections.warn(socket, error.code, 'rejected an HTTP request');
    sendProblem(reply, error);
  });

  app.setNotFoundHandler(({ url }, reply) => {
    const allowed = app.supportedMethods
      .filter((method) => app.findRoute({ method, url }))
      .join(', ');
    if (allowed === '') {
      sendProblem(reply, new RkvError('USAGE', 'no such route; see /openapi.json'), 404);
    } else {
      reply.header('allow', allowed);
      sendProblem(reply, new RkvError('USAGE', `this route supports only ${allowed}`), 405);
    }
  });

  app.addHook('onResponse', (request, { outcome: code, elapsedTime: durationMs }, done) => {
    const { url: route, schema } = request.routeOptions;
    if (schema?.tags?.includes(KV_TAG))
      recordRequest(metrics, schema.operationId!.toLowerCase(), code, durationMs);
    logger.debug({ method: request.method, route, code, durationMs }, 'HTTP request');
    done();
  });
}
