/** The key-value routes. JSON responses have the same shapes as the CLI's. */

import type { IncomingHttpHeaders } from 'node:http';
import { type Static, Type } from '@sinclair/typebox';
import type { FastifyRequest } from 'fastify';
import { COMPARE_OPERATORS, operationJson } from '../../api/conditional-txn.js';
import {
  bytesField,
  decodeBytesField,
  decodeCursor,
  encodeCursor,
  formatTimestamp,
  notFoundJson,
  scanItemJson,
  valueJson,
} from '../../api/kv-json.js';
import { MAX_REQUEST_BYTES, MAX_VALUE_BYTES } from '../../api/limits.js';
import { LINEARIZABLE } from '../../api/request.js';
import { asBuffer, EMPTY_BYTES } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import { peerAddress } from '../../common/listener.js';
import { READ_MODES } from '../../rpc/codec/client/request.js';
import { type CallContext, type Condition, MAX_BATCH_KEYS, toReadMode } from '../kv-service.js';
import { listPayload } from './flow-control.js';
import {
  type App,
  nullable,
  optionalFlag,
  optionalText,
  parseDuration,
  requestTimeout,
  responses,
  strict,
  TIMEOUT_QUERY,
} from './schema.js';
import type { HttpServerOptions } from './types.js';
import { requestKey } from './url.js';

const DEFAULT_SCAN_LIMIT = 1000;
const OCTET_STREAM = 'application/octet-stream';
/** The OpenAPI tag of the key-value routes. Only they count toward the request metrics. */
export const KV_TAG = 'Keys';
const tags = [KV_TAG];

const oneOf = <T extends string>(choices: readonly T[]) =>
  Type.Union(choices.map((text) => Type.Literal(text)));

export const WriteQuery = strict({
  ...TIMEOUT_QUERY,
  database: Type.Optional(Type.Integer({ description: 'Database, 0 to 15.', default: 0 })),
});
const ReadQuery = strict({
  ...WriteQuery.properties,
  read: Type.Optional(oneOf(READ_MODES)),
  maxStaleness: optionalText('Required with read=stale: the maximum age of the data, such as 5s.'),
});
const KeyParams = Type.Object({
  key: Type.String({ description: 'Percent-encoded bytes. May contain slashes.' }),
});
const JSON_TEXT = 'application/json';
const KEY_QUERY = { key: optionalText('The key, if the path has none. Safe behind any proxy.') };
const IF_MATCH = { 'if-match': optionalText("The key's expected ETag, or * if it must exist.") };
const IDEMPOTENCY_KEY = {
  'idempotency-key': optionalText('For an hour, repeating the request returns its first result.'),
};
const KEY = {
  key: optionalText('The key, if it is UTF-8.'),
  keyBase64: optionalText('Replaces `key` for binary keys.'),
};
const VALUE = {
  value: optionalText('The value, if it is UTF-8.'),
  valueBase64: optionalText('Replaces `value` for binary values.'),
};
const RawValue = Type.Unsafe<Buffer | undefined>({ type: 'string', format: 'binary' });
const Keys = strict({ keys: Type.Array(Type.Union([Type.String(), strict(KEY)])) });
const Item = Type.Object({
  ...KEY,
  ...VALUE,
  value: Type.Optional(nullable(Type.String())),
  type: optionalText('The Redis type of a key that is not a string. In a scan, its value is null.'),
  revision: Type.Optional(Type.Integer()),
  expiresAt: Type.Optional(nullable(Type.String({ description: 'RFC 3339, in UTC.' }))),
  found: optionalFlag('False for a missing key; otherwise absent.'),
});

const Int64 = Type.Optional(Type.Union([Type.Integer(), Type.String()]));
const Compare = strict({
  ...KEY,
  op: Type.Optional(oneOf(COMPARE_OPERATORS)),
  ...VALUE,
  integer: Int64,
  revision: Type.Optional(Type.Integer()),
  exists: optionalFlag('Whether the key must exist. Takes no `op`.'),
  count: Type.Optional(Type.Integer({ description: 'The number of keys in a range.' })),
  ...Object.fromEntries(
    ['prefix', 'from', 'to'].flatMap((name) => [
      [name, optionalText('Restricts the range of `count`, as in a scan.')],
      [`${name}Base64`, optionalText(`Replaces \`${name}\` for binary keys.`)],
    ]),
  ),
});
const Operation = strict({
  op: oneOf(['get', 'put', 'delete', 'increment']),
  ...KEY,
  ...VALUE,
  ttlMs: Type.Optional(Type.Integer()),
  by: Int64,
});
const OperationResult = Type.Object({
  op: Type.String(),
  ...Item.properties,
  deleted: optionalFlag('Whether a deleted key existed.'),
});

/** The schema shared by the routes that take a key in their path. */
const ONE_KEY = { tags, params: KeyParams };
/** The schema shared by the routes that write several keys. */
const BATCH_WRITE = { tags, querystring: WriteQuery, headers: Type.Object(IDEMPOTENCY_KEY) };

type Origin = Pick<FastifyRequest, 'caller' | 'socket'> & {
  readonly query: Static<typeof ReadQuery>;
  readonly headers: IncomingHttpHeaders & { 'idempotency-key'?: string };
};

export function addKvRoutes(app: App, { kv, limits }: HttpServerOptions): void {
  const context = ({ caller, socket, query }: Origin): CallContext => ({
    caller,
    api: 'http',
    address: peerAddress(socket),
    requester: app.connections.requesterOf(socket),
    database: query.database ?? 0,
    timeoutMs: requestTimeout(query, limits),
    isTimeoutDefault: query.timeout === undefined,
    isTimeoutStrict: Boolean(parseDuration('timeout', query.timeout)),
    read: toReadMode(query.read ?? 'lease', parseDuration('maxStaleness', query.maxStaleness)),
  });
  const writeContext = (request: Origin): CallContext => ({
    ...context(request),
    // A transaction without writes runs as a read, and must not rely on a lease.
    read: LINEARIZABLE,
    idempotencyKey: request.headers['idempotency-key'],
  });
  const unconditionalContext = (request: Origin): CallContext => {
    if (parseCondition(request.headers) === undefined) return writeContext(request);
    throw new RkvError('USAGE', 'this route does not support If-Match or If-None-Match');
  };

  app.get('/v1/kv/:key', {
    schema: {
      ...ONE_KEY,
      operationId: 'get',
      summary:
        'Get a value. ETag holds its revision, and Rkv-Expires-At its expiry. A JSON document has Rkv-Type.',
      querystring: strict({ ...KEY_QUERY, ...ReadQuery.properties }),
      headers: Type.Object({
        ...IF_MATCH,
        'if-none-match': optionalText('Respond with 304 if the key has one of these ETags.'),
      }),
      response: responses({
        content: { [OCTET_STREAM]: { schema: RawValue }, [JSON_TEXT]: { schema: {} } },
      }),
    },
    async handler(request, reply) {
      const { value, revision, expiresAt, type } = await kv.get(
        context(request),
        requestKey(request),
      );
      const { 'if-match': ifMatch = '*', 'if-none-match': ifNoneMatch = '' } = request.headers;
      if (!matchesRevision(ifMatch, revision)) {
        throw new RkvError('CONDITION_FALSE', `the key has revision ${revision}`);
      }
      reply.header('etag', `"${revision}"`).header('cache-control', 'no-store');
      if (expiresAt !== null) reply.header('rkv-expires-at', formatTimestamp(expiresAt));
      if (type !== undefined) reply.header('rkv-type', type);
      if (matchesRevision(ifNoneMatch.replaceAll('W/', ''), revision))
        return reply.code(304).send();
      // A browser must never render a stored value as a page of this origin.
      reply
        .type(type === undefined ? OCTET_STREAM : JSON_TEXT)
        .header('x-content-type-options', 'nosniff');
      return asBuffer(value);
    },
  });

  app.put('/v1/kv/:key', {
    bodyLimit: MAX_VALUE_BYTES,
    config: { rawBody: true },
    schema: {
      ...ONE_KEY,
      operationId: 'put',
      summary: 'Set a key to the request body, whatever its content type',
      querystring: strict({
        ...KEY_QUERY,
        ...WriteQuery.properties,
        ttl: optionalText('Time to live, such as 10s. By default the key does not expire.'),
      }),
      headers: Type.Object({
        ...IF_MATCH,
        'if-none-match': optionalText('* if the key must not exist.'),
        ...IDEMPOTENCY_KEY,
      }),
      consumes: [OCTET_STREAM],
      body: RawValue,
      response: responses(Type.Object({ ...KEY, revision: Type.Integer() })),
    },
    async handler(request, reply) {
      const { query, body = EMPTY_BYTES } = request;
      const key = requestKey(request);
      const revision = await kv.put(writeContext(request), key, body, {
        ttlMs: parseDuration('ttl', query.ttl),
        condition: parseCondition(request.headers),
      });
      reply.header('etag', `"${revision}"`);
      return { ...bytesField('key', key), revision };
    },
  });

  app.delete('/v1/kv/:key', {
    schema: {
      ...ONE_KEY,
      operationId: 'delete',
      summary: 'Delete a key, if it exists',
      querystring: strict({ ...KEY_QUERY, ...WriteQuery.properties }),
      headers: Type.Object({ ...IF_MATCH, ...IDEMPOTENCY_KEY }),
      response: responses(Type.Object({ ...KEY, deleted: Type.Boolean() })),
    },
    async handler(request) {
      const key = requestKey(request);
      const condition = parseCondition(request.headers);
      if (condition === 'absent') throw new RkvError('USAGE', 'DELETE supports only If-Match');
      const deleted = await kv.delete(writeContext(request), key, condition);
      return { ...bytesField('key', key), deleted };
    },
  });

  app.get('/v1/kv', {
    schema: {
      tags,
      operationId: 'scan',
      summary: 'List keys in byte order. Repeat with the cursor until it is null.',
      querystring: strict({
        prefix: optionalText('Only keys with this prefix.'),
        from: optionalText('Inclusive lower bound.'),
        to: optionalText('Exclusive upper bound.'),
        limit: Type.Optional(
          Type.Integer({ minimum: 1, maximum: MAX_BATCH_KEYS, default: DEFAULT_SCAN_LIMIT }),
        ),
        cursor: optionalText('The cursor of the previous page.'),
        reverse: optionalFlag('Scan in descending order.'),
        keysOnly: optionalFlag('Omit the values.'),
        ...ReadQuery.properties,
      }),
      response: responses(
        Type.Object({ items: Type.Array(Item), cursor: nullable(Type.String()) }),
      ),
    },
    async handler(request, reply) {
      const { query } = request;
      const { limit: pageSize = DEFAULT_SCAN_LIMIT, reverse = false, keysOnly = false } = query;
      const cursor = query.cursor ? decodeCursor(query.cursor) : null;
      if (query.cursor && cursor === null) {
        throw new RkvError('USAGE', 'invalid cursor; use the one returned with the previous page');
      }
      const bytes = (text = '') => Buffer.from(text, 'latin1');
      const range = { prefix: bytes(query.prefix), from: bytes(query.from), to: bytes(query.to) };
      const parameters = { ...range, pageSize, reverse, keysOnly, cursor };
      const page = await kv.scan(context(request), parameters);
      return listPayload(reply, {
        items: page.items,
        bytesOf: ({ key, value }) => key.length + value.length,
        toJson: (item) => scanItemJson(item, keysOnly),
        wrap: (items) => ({ items, cursor: page.cursor && encodeCursor(page.cursor) }),
      });
    },
  });

  app.post('/v1/increment/:key', {
    schema: {
      ...ONE_KEY,
      operationId: 'increment',
      summary: 'Add to a signed 64-bit counter, which starts at 0',
      querystring: strict({
        ...KEY_QUERY,
        by: Type.Optional(Type.String({ pattern: '^-?\\d{1,19}$', default: '1' })),
        ...WriteQuery.properties,
      }),
      headers: Type.Object(IDEMPOTENCY_KEY),
      response: responses(Type.Object({ ...KEY, value: Type.String() })),
    },
    async handler(request) {
      const { query, body } = request;
      if (body !== undefined) throw new RkvError('USAGE', 'pass the amount as ?by=N, with no body');
      const key = requestKey(request);
      const value = await kv.increment(unconditionalContext(request), key, BigInt(query.by ?? 1));
      return { ...bytesField('key', key), value: String(value) };
    },
  });

  app.post('/v1/batch/get', {
    bodyLimit: MAX_REQUEST_BYTES,
    schema: {
      tags,
      operationId: 'batchGet',
      summary: 'Get several keys, in request order',
      querystring: ReadQuery,
      body: Keys,
      response: responses(Type.Object({ items: Type.Array(Item) })),
    },
    async handler(request, reply) {
      const keys = request.body.keys.map(decodeKey);
      const values = await kv.batchGet(context(request), keys);
      return listPayload(reply, {
        items: values,
        bytesOf: (item, i) => keys[i]!.length + (item?.value.length ?? 0),
        toJson: (item, i) => (item === null ? notFoundJson(keys[i]!) : valueJson(keys[i]!, item)),
        wrap: (items) => ({ items }),
      });
    },
  });

  app.post('/v1/batch/put', {
    bodyLimit: MAX_REQUEST_BYTES,
    schema: {
      ...BATCH_WRITE,
      operationId: 'batchPut',
      summary: 'Set several keys',
      body: strict({ items: Type.Array(strict({ ...KEY, ...VALUE })) }),
      response: responses(Type.Object({ written: Type.Integer() })),
    },
    async handler(request) {
      const items = request.body.items.map((item) => ({
        key: decodeKey(item),
        value: decodeBytesField('value', item.value, item.valueBase64),
      }));
      await kv.batchPut(unconditionalContext(request), items);
      return { written: items.length };
    },
  });

  app.post('/v1/batch/delete', {
    bodyLimit: MAX_REQUEST_BYTES,
    schema: {
      ...BATCH_WRITE,
      operationId: 'batchDelete',
      summary: 'Delete several keys, and count those that existed',
      body: Keys,
      response: responses(Type.Object({ deleted: Type.Integer() })),
    },
    async handler(request) {
      const call = unconditionalContext(request);
      return { deleted: await kv.batchDelete(call, request.body.keys.map(decodeKey)) };
    },
  });

  app.post('/v1/txn', {
    bodyLimit: MAX_REQUEST_BYTES,
    schema: {
      ...BATCH_WRITE,
      operationId: 'txn',
      summary: 'Atomically run `success` if every comparison holds, and `failure` otherwise',
      body: strict({
        compare: Type.Optional(Type.Array(Compare)),
        success: Type.Optional(Type.Array(Operation)),
        failure: Type.Optional(Type.Array(Operation)),
      }),
      response: responses(
        Type.Object({ succeeded: Type.Boolean(), results: Type.Array(OperationResult) }),
      ),
    },
    async handler(request, reply) {
      const { succeeded, results } = await kv.txn(unconditionalContext(request), request.body);
      const hasWritten = results.some(({ op }) => op !== 'get');
      return listPayload(
        reply,
        {
          items: results,
          bytesOf: (result) =>
            result.key.length + (result.op === 'get' ? (result.item?.value.length ?? 0) : 0),
          toJson: operationJson,
          wrap: (list) => ({ succeeded, results: list }),
        },
        hasWritten ? resultsDropped : undefined,
      );
    },
  });
}

/** Not retryable, unlike `OVERLOADED`, which would make the client repeat the writes. */
const resultsDropped = (): RkvError =>
  new RkvError(
    'OUTCOME_UNKNOWN',
    'the transaction was applied, but its results do not fit in --memory at the moment',
  );

/** Accepts a bare number too, since shells tend to strip the quotes. */
function parseEtag(etag: string): number | null {
  const digits = /^("?)(\d+)\1$/.exec(etag.trim())?.[2];
  return digits === undefined ? null : Number(digits);
}

const matchesRevision = (etags: string, revision: number): boolean =>
  etags === '*' || etags.split(',').some((etag) => parseEtag(etag) === revision);

/** Parses a write's precondition. Forms that cannot be checked atomically are rejected. */
function parseCondition(headers: IncomingHttpHeaders): Condition | undefined {
  const { 'if-match': ifMatch, 'if-none-match': ifNoneMatch } = headers;
  if (ifNoneMatch !== undefined) {
    if (ifNoneMatch === '*' && ifMatch === undefined) return 'absent';
    throw new RkvError('USAGE', 'on a write, If-None-Match must be * and excludes If-Match');
  }
  if (ifMatch === undefined) return undefined;
  const condition = ifMatch === '*' ? 'present' : parseEtag(ifMatch);
  if (condition !== null) return condition;
  throw new RkvError('USAGE', 'on a write, If-Match must be * or a single ETag such as "12"');
}

const decodeKey = (item: Static<typeof Keys>['keys'][number]): Buffer =>
  typeof item === 'string'
    ? decodeBytesField('key', item)
    : decodeBytesField('key', item.key, item.keyBase64);
