/** Reports errors as problem details (RFC 9457), or in the form of Upstash's protocol under its prefix. */
import { createRequire } from 'node:module';
import type { Socket } from 'node:net';
import type { FastifyReply } from 'fastify';
import { type ErrorCode, RkvError, toRkvError } from '../../common/errors.js';
import { apiStatus } from '../api.js';
import { isUpstashUrl } from './url.js';

// An import would evaluate the module's lazy exports, and so load undici at every start.
const { STATUS_CODES }: typeof import('node:http') = createRequire(import.meta.url)('node:http');

declare module 'fastify' {
  interface FastifyReply {
    /** The outcome of the request, for logs and metrics. */
    outcome: ErrorCode | 'OK';
  }
}

export const PROBLEM_TYPE = 'application/problem+json';

const MAX_DETAIL_LENGTH = 1024;

export function problemJson(error: RkvError, status: number): string {
  const { code, kind, retryable, message } = error;
  // A message can quote the request.
  const detail = message.slice(0, MAX_DETAIL_LENGTH);
  const { shard, hint, resumeToken } = error.details;
  const title = STATUS_CODES[status];
  return JSON.stringify({ title, status, detail, code, kind, retryable, shard, hint, resumeToken });
}

/** Converts anything a route throws. Fastify marks its own client errors with a status code. */
export function toRequestError(thrown: Error & { statusCode?: number | undefined }): RkvError {
  const { statusCode = 500, message } = thrown;
  if (thrown instanceof RkvError || statusCode >= 500) return toRkvError(thrown);
  return new RkvError('USAGE', message);
}

export function sendProblem(
  reply: FastifyReply,
  error: RkvError,
  status: number = apiStatus(error).http,
): void {
  reply.outcome = error.code;
  if (status === 503) reply.header('retry-after', '1');
  reply.code(status);
  if (isUpstashUrl(reply.request.originalUrl)) reply.send({ error: upstashErrorText(error) });
  else reply.type(PROBLEM_TYPE).send(problemJson(error, status));
}

/** Starts with the word that a Redis error would. */
function upstashErrorText({ code, kind, retryable, message, details }: RkvError): string {
  const text = message.slice(0, MAX_DETAIL_LENGTH) + (details.hint ? `; ${details.hint}` : '');
  if (code === 'UNAUTHENTICATED') return `WRONGPASS ${text}`;
  if (kind === 'unknown') return `UNKNOWNOUTCOME ${text}`;
  return `${retryable ? 'TRYAGAIN' : 'ERR'} ${text}`;
}

const PARSER_ERRORS: Readonly<Record<string, [number, ErrorCode, string]>> = {
  ERR_HTTP_REQUEST_TIMEOUT: [408, 'TIMEOUT', 'the request did not arrive in time'],
  HPE_HEADER_OVERFLOW: [431, 'LIMIT', 'the URL and headers are too large'],
};

/** Closes a connection on which Node's HTTP parser failed or timed out. */
export function rejectConnection(cause: { readonly code: string }, socket: Socket): void {
  const [status, code, message] = PARSER_ERRORS[cause.code] ?? [400, 'USAGE', 'malformed HTTP'];
  const body = problemJson(new RkvError(code, message), status);
  // After a complete request, the client would mistake this for the response to a write that is
  // still running. Node has no public accessor for a socket's current response.
  const { _httpMessage: current } = socket as { _httpMessage?: { req: { complete: boolean } } };
  if (socket.writable && !current?.req.complete) {
    socket.write(
      `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\nConnection: close\r\n` +
        `Content-Type: ${PROBLEM_TYPE}\r\nContent-Length: ${body.length}\r\n\r\n${body}`,
    );
  }
  socket.destroy();
}
