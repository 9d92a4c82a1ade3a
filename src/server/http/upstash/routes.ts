/**
 * Serves Upstash's REST protocol for Redis. Each HTTP connection that uses it gets an in-process Redis
 * connection, so the RESP server orders, authorizes and limits the commands.
 *
 * @see https://upstash.com/docs/redis/features/restapi
 * @see docs/internals/connections.md#the-rest-protocol
 */

import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { MAX_REQUEST_BYTES } from '../../../api/limits.js';
import { UPSTASH_PATH } from '../../../api/upstash.js';
import { RkvError } from '../../../common/errors.js';
import type { GatewayConnection, RedisGateway } from '../../redis-gateway.js';
import { overloaded } from '../flow-control.js';
import type { App } from '../schema.js';
import { upstashTokens } from '../url.js';
import { EVENT_HEADERS } from '../watch-route.js';
import { CommandList, encodeCommand } from './commands.js';
import { EventFormatter } from './events.js';
import { errorJson, type RequestKind, ResultFormatter } from './results.js';

const JSON_HEADERS = {
  'content-type': 'application/json; charset=utf-8',
  'cache-control': 'no-store',
};
/** A longer response is sent in pieces, as fast as the client reads. */
const WRITE_LENGTH = 16 * 1024;
/** Keeps the node and proxies from closing a quiet subscription. */
const HEARTBEAT_MS = 15_000;
const NO_BODY = Buffer.alloc(0);
const MULTI = [Buffer.concat(encodeCommand([Buffer.from('MULTI')]))];
const EXEC = Buffer.concat(encodeCommand([Buffer.from('EXEC')]));

const connectionClosed = (): RkvError =>
  new RkvError(
    'OUTCOME_UNKNOWN',
    'the node closed the connection, so the writes may or may not be applied',
  );

export function addUpstashRoutes(app: App, gateway: RedisGateway): void {
  const sessions = new WeakMap<Socket, Session>();
  // `maskPath` sends every path under the prefix here.
  for (const method of ['GET', 'POST', 'PUT']) {
    app.route({
      method,
      url: UPSTASH_PATH,
      exposeHeadRoute: false,
      bodyLimit: MAX_REQUEST_BYTES,
      config: { rawBody: true, bearerToken: true },
      schema: { hide: true },
      handler(request, reply) {
        const { socket } = request;
        if (!sessions.has(socket)) sessions.set(socket, new Session(app, gateway, socket));
        return sessions.get(socket)!.handle(request, reply);
      },
    });
  }
}

/** Serves the requests of one HTTP connection, which run one at a time. */
class Session {
  readonly #app: App;
  readonly #gateway: RedisGateway;
  readonly #socket: Socket;
  #connection: GatewayConnection | null = null;

  constructor(app: App, gateway: RedisGateway, socket: Socket) {
    this.#app = app;
    this.#gateway = gateway;
    this.#socket = socket;
    const close = (): void => this.#connection?.close();
    socket.once('end', close).once('close', close);
  }

  async handle(request: FastifyRequest, reply: FastifyReply): Promise<void> {
    if ((request.headers['upstash-response-format'] ?? 'json') !== 'json')
      throw new RkvError('USAGE', 'the only supported Upstash-Response-Format is json');
    const body = (request.body as Buffer | undefined) ?? NO_BODY;
    const { path, query } = upstashTokens(request.originalUrl);
    const name = path[0]?.toString('latin1').toLowerCase();
    try {
      if (name === 'subscribe' || name === 'psubscribe') return await this.#subscribe(path, reply);
      const kind = name === 'pipeline' || name === 'multi-exec' ? name : 'command';
      const commands = new CommandList(this.#gateway, this.#reserve);
      if (name === undefined || kind !== 'command')
        await this.#app.scheduler.runSteps(commands.addJson(body, kind !== 'command'));
      else commands.add([...path, ...(body.length > 0 ? [body] : []), ...query]);
      return await this.#run(kind, commands, reply);
    } catch (error) {
      // Unread replies must not reach the next request.
      this.#connection?.close();
      if (!reply.raw.headersSent) throw error;
      this.#socket.destroy();
    }
  }

  async #run(kind: RequestKind, commands: CommandList, reply: FastifyReply): Promise<void> {
    const [refusal] = commands.refusals.values();
    if (refusal !== undefined && kind !== 'pipeline') return fail(reply, refusal);
    const chunks = commands.take();
    const connection = this.#connect(reply.request);
    if (kind === 'multi-exec') {
      // If the user may not run MULTI, commands that were sent with it would run one by one.
      const started = new ResultFormatter('command', { count: 1, refusals: new Map() }, 'utf8');
      connection.send(MULTI);
      await this.#receive(connection, started, reply);
      if (started.failure !== null) return fail(reply, started.failure);
      chunks.push(EXEC);
    }
    const encoding = reply.request.headers['upstash-encoding'] === 'base64' ? 'base64' : 'utf8';
    const results = new ResultFormatter(kind, commands, encoding);
    connection.send(chunks);
    await this.#receive(connection, results, reply);
    if (results.failure !== null) return fail(reply, results.failure);
    if (reply.raw.headersSent) reply.raw.end(results.take());
    else respond(reply, 200, results.take());
  }

  /** Formats all replies, and starts to stream them if they are long. */
  async #receive(
    connection: GatewayConnection,
    results: ResultFormatter,
    reply: FastifyReply,
  ): Promise<void> {
    while (!results.isDone) {
      const chunk = await connection.receive();
      if (chunk === null) throw connectionClosed();
      await this.#app.scheduler.runTimed(() => results.push(chunk));
      if (results.length < WRITE_LENGTH || results.failure !== null) continue;
      if (!reply.raw.headersSent) reply.hijack().raw.writeHead(200, JSON_HEADERS);
      await write(reply.raw, results.take());
    }
  }

  async #subscribe(command: readonly Buffer[], reply: FastifyReply): Promise<void> {
    const { scheduler, connections } = this.#app;
    const response = reply.raw;
    const events = new EventFormatter();
    const connection = this.#connect(reply.request);
    connection.send([Buffer.concat(encodeCommand(command))]);
    const heartbeat = setInterval(() => {
      if (response.headersSent && !events.isInEvent && !response.writableNeedDrain)
        response.write(':\n\n');
    }, HEARTBEAT_MS);
    try {
      for (let chunk = await connection.receive(); chunk; chunk = await connection.receive()) {
        const pieces = events.format(chunk);
        const nextText = () => scheduler.runTimed(() => joinPieces(pieces));
        for (let text = await nextText(); text !== ''; text = await nextText()) {
          if (!response.headersSent) reply.hijack().raw.writeHead(200, EVENT_HEADERS);
          await write(response, text);
        }
        if (events.failure !== null) break;
        connections.release(this.#socket);
        this.#reserve(events.bufferedBytes);
      }
    } finally {
      clearInterval(heartbeat);
      connection.close();
    }
    if (response.headersSent) response.end();
    else fail(reply, events.failure ?? 'ERR the node closed the subscription');
  }

  /** Behind a proxy, consecutive requests can have different users. */
  #connect({ caller }: FastifyRequest): GatewayConnection {
    if (this.#app.connections.requesterOf(this.#socket).hasLeft)
      throw new RkvError('NOT_READY', 'the client has disconnected');
    if (this.#connection?.caller === caller && !this.#connection.isClosed) return this.#connection;
    this.#connection?.close();
    this.#connection = this.#gateway.connect(this.#socket, caller, () => {
      // A client that was evicted for not reading must not keep its response in memory.
      if (this.#socket.writableNeedDrain) this.#socket.destroy();
    });
    return this.#connection;
  }

  readonly #reserve = (bytes: number): void => {
    if (!this.#app.connections.reserve(this.#socket, bytes)) throw overloaded();
  };
}

/** Bypasses the `onSend` hook, which takes a GET for a read, and refuses its response if memory is short. */
function respond(reply: FastifyReply, status: number, body: string): void {
  const bytes = Buffer.byteLength(body);
  // The commands have run, so the response is sent even if it does not fit.
  if (bytes > WRITE_LENGTH) reply.server.connections.reserve(reply.request.socket, bytes);
  const response = reply.hijack().raw;
  response.writeHead(status, { ...JSON_HEADERS, 'content-length': bytes }).end(body);
}

/** The protocol reports every failed command with status 400. */
const fail = (reply: FastifyReply, error: string): void => respond(reply, 400, errorJson(error));

/** Returns about `WRITE_LENGTH` characters, or none at the end. */
function joinPieces(pieces: Iterator<string, void>): string {
  let text = '';
  while (text.length < WRITE_LENGTH) {
    const piece = pieces.next();
    if (piece.done) break;
    text += piece.value;
  }
  return text;
}

/** Resolves when the response can take more, or has closed. */
async function write(response: ServerResponse, text: string): Promise<void> {
  if (response.write(text) || response.destroyed) return;
  await new Promise<void>((resolve) => {
    const done = (): void => {
      response.off('drain', done).off('close', done);
      resolve();
    };
    response.on('drain', done).on('close', done);
  });
}
