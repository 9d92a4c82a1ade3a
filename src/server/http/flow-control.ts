/** Reads request bodies, and bounds the memory that HTTP clients can occupy. */
import type { Socket } from 'node:net';
import type { FastifyInstance, FastifyRequest } from 'fastify';
import { RkvError } from '../../common/errors.js';
import { formatByteSize } from '../../config/units.js';

declare module 'fastify' {
  interface FastifyContextConfig {
    /** The route takes its body as a Buffer. All other bodies are parsed as JSON. */
    rawBody?: boolean;
  }
}

/**
 * Bodies up to this size bypass the budget, so large transfers cannot starve ordinary requests. It
 * exceeds the reply to any write, which must not be rejected after the write was applied.
 */
const SMALL_BODY_BYTES = 256 * 1024;
const MAX_PIPELINED_REQUESTS = 128;
/** Far below the count at which Node silently drops headers, such as a write's precondition. */
const MAX_HEADERS = 200;
const MAX_JSON_DEPTH = 32;

const tooLarge = (limit: number): RkvError =>
  new RkvError('LIMIT', `the request body exceeds the limit of ${formatByteSize(limit)}`);

const overloaded = (): RkvError =>
  new RkvError('OVERLOADED', 'too many large transfers are in progress; retry later');

/** Tracks the bytes buffered for each connection's current request. */
class BufferBudget {
  readonly #held = new Map<Socket, number>();
  #available: number;

  constructor(bytes: number) {
    this.#available = bytes;
  }

  reserve(socket: Socket, bytes: number): boolean {
    if (socket.destroyed || bytes > this.#available) return false;
    this.#available -= bytes;
    this.#held.set(socket, (this.#held.get(socket) ?? 0) + bytes);
    return true;
  }

  release(socket: Socket): void {
    this.#available += this.#held.get(socket) ?? 0;
    this.#held.delete(socket);
  }
}

/** Runs pipelined requests one at a time (RFC 9112, section 9.3.2). Node would overlap them. */
export function serializePipelinedRequests(app: FastifyInstance): void {
  const queued = new WeakMap<Socket, number>();
  app.addHook('onRequest', ({ socket }, { raw: response }, done) => {
    // A response is assigned the socket when all earlier responses have been sent.
    if (response.socket !== null) return done();
    const count = (queued.get(socket) ?? 0) + 1;
    queued.set(socket, count);
    if (count > MAX_PIPELINED_REQUESTS) socket.destroy();
    response.once('socket', () => {
      queued.set(socket, queued.get(socket)! - 1);
      setImmediate(done);
    });
  });
}

/** Installs the body parser, and limits large request and response bodies to `bufferedBytes`. */
export function limitBodies(app: FastifyInstance, bufferedBytes: number): void {
  const budget = new BufferBudget(bufferedBytes);
  app.server.on('connection', (socket) => socket.on('close', () => budget.release(socket)));

  app.addHook('onRequest', (request, _reply, done) => {
    const { headers, rawHeaders } = request.raw;
    if (rawHeaders.length > 2 * MAX_HEADERS) {
      return done(new RkvError('LIMIT', `the request has more than ${MAX_HEADERS} headers`));
    }
    // The route decides how to read the body, because `curl -d` labels everything as a form.
    headers['content-type'] = undefined;
    const length = Number(headers['content-length']);
    const isTooLarge = length > SMALL_BODY_BYTES && length > request.routeOptions.bodyLimit;
    done(isTooLarge ? tooLarge(request.routeOptions.bodyLimit) : undefined);
  });

  app.removeAllContentTypeParsers();
  app.addContentTypeParser('*', async (request: FastifyRequest) => {
    const { bodyLimit, config } = request.routeOptions;
    const body = await readBody(request, bodyLimit, budget);
    return config.rawBody || request.is404 ? body : parseJson(body);
  });

  app.addHook('onSend', ({ socket }, _reply, payload, done) => {
    const bytes = typeof payload === 'string' || Buffer.isBuffer(payload) ? payload.length : 0;
    if (bytes <= SMALL_BODY_BYTES || budget.reserve(socket, bytes)) done();
    else done(overloaded());
  });

  app.addHook('onResponse', ({ socket }, _reply, done) => {
    budget.release(socket);
    done();
  });
}

function readBody({ raw, socket }: FastifyRequest, limit: number, budget: BufferBudget) {
  return new Promise<Buffer>((resolve, reject) => {
    const chunks: Buffer[] = [];
    let size = 0;
    const fail = (error: RkvError): void => {
      raw.off('data', onData);
      chunks.length = 0;
      reject(error);
    };
    const onData = (chunk: Buffer): void => {
      size += chunk.length;
      if (size > limit) fail(tooLarge(limit));
      else if (size > SMALL_BODY_BYTES && !budget.reserve(socket, chunk.length)) fail(overloaded());
      else chunks.push(chunk);
    };
    raw.on('data', onData);
    raw.on('end', () => resolve(Buffer.concat(chunks.splice(0))));
    raw.on('error', () => fail(new RkvError('USAGE', 'the request body is incomplete')));
  });
}

const STRICT_UTF8 = new TextDecoder('utf-8', { fatal: true });

/** Checks before parsing, because megabytes of brackets would occupy `JSON.parse` for seconds. */
function checkDepth(json: string): string {
  let depth = 0;
  let inString = false;
  for (let i = 0; i < json.length; i++) {
    const char = json[i];
    if (char === '\\') i++;
    else if (char === '"') inString = !inString;
    else if (inString) continue;
    else if (char === ']' || char === '}') depth--;
    else if ((char === '[' || char === '{') && ++depth > MAX_JSON_DEPTH) {
      throw new Error(`it is nested more than ${MAX_JSON_DEPTH} levels deep`);
    }
  }
  return json;
}

function parseJson(body: Buffer): unknown {
  try {
    return body.length === 0 ? undefined : JSON.parse(checkDepth(STRICT_UTF8.decode(body)));
  } catch (error) {
    throw new RkvError('USAGE', `the request body is not valid JSON: ${(error as Error).message}`);
  }
}
