/** Serves the dashboard's files and the private routes behind its key browser and its page of usage. */
import { readdir, readFile } from 'node:fs/promises';
import { extname } from 'node:path';
import { Type } from '@sinclair/typebox';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { CLUSTER_ADMIN } from '../../api/acl-rules.js';
import type { Denials, KeyDetails, KeyList } from '../../api/key-details.js';
import { decodeCursor, encodeCursor } from '../../api/kv-json.js';
import type { UsagePage } from '../../api/usage.js';
import { asBuffer } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import { peerAddress } from '../../common/listener.js';
import { PACKAGE_ROOT } from '../../config/release.js';
import { REDIS } from '../../kv/access/categories.js';
import { type Access, run } from '../../kv/spec/access.js';
import type { Caller } from '../auth/caller.js';
import { KeyInspector } from '../key-inspector.js';
import type { CallContext } from '../kv-service.js';
import { type App, strict } from './schema.js';
import type { HttpServerOptions } from './types.js';

const KEYS_PER_PAGE = 100;

const CONTENT_TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
  '.woff2': 'font/woff2',
};

const FILE_HEADERS = {
  'content-security-policy': "default-src 'self'; base-uri 'none'; frame-ancestors 'none'",
  'x-content-type-options': 'nosniff',
  'cache-control': 'no-cache',
};

const FileName = Type.String({ pattern: '^[\\w-]+\\.\\w+$' });

async function loadFiles(): Promise<ReadonlyMap<string, Buffer>> {
  const directory = new URL('dist/dashboard/', PACKAGE_ROOT);
  const files = new Map<string, Buffer>();
  for (const name of await readdir(directory))
    files.set(name, await readFile(new URL(name, directory)));
  return files;
}

const denial = (caller: Caller, ...accesses: Access[]): string | null =>
  caller.check(accesses)?.message ?? null;

export function addDashboardRoutes(app: App, { kv, limits }: HttpServerOptions): void {
  const inspector = new KeyInspector(kv);
  // Read once, so that anonymous clients cannot occupy the thread pool that syncs the log.
  let files: ReturnType<typeof loadFiles> | undefined;

  async function sendFile(reply: FastifyReply, name: string): Promise<Buffer> {
    files ??= loadFiles().catch(() => new Map());
    const contents = (await files).get(name);
    if (contents === undefined)
      throw new RkvError('NOT_FOUND', `the dashboard has no file '${name}'`);
    reply.headers(FILE_HEADERS).type(CONTENT_TYPES[extname(name)] ?? 'text/plain');
    return contents;
  }

  app.get('/', { schema: { hide: true } }, (_request, reply) => sendFile(reply, 'index.html'));

  app.get('/assets/:name', {
    config: { anyOrigin: true },
    schema: { hide: true, params: Type.Object({ name: FileName }) },
    handler: ({ params }, reply) => sendFile(reply, params.name),
  });

  const contextOf = (
    { caller, socket }: Pick<FastifyRequest, 'caller' | 'socket'>,
    database: number,
  ): CallContext => ({
    caller,
    api: 'http',
    address: peerAddress(socket),
    database,
    timeoutMs: limits.defaultTimeoutMs,
  });

  app.get('/v1/browse', {
    schema: {
      hide: true,
      querystring: strict({
        prefix: Type.String(),
        database: Type.Integer(),
        cursor: Type.String(),
      }),
    },
    async handler({ caller, socket, query: { prefix, database, cursor } }): Promise<KeyList> {
      const context = contextOf({ caller, socket }, database);
      const page = await kv.scan(context, {
        prefix: Buffer.from(prefix, 'latin1'),
        keysOnly: true,
        pageSize: KEYS_PER_PAGE,
        cursor: cursor === '' ? null : decodeCursor(cursor),
      });
      await app.scheduler.nextSlice();
      const keys = page.items.map(async ({ key, type = 'string' }) => ({
        base64: asBuffer(key).toString('base64'),
        type,
        ...(await inspector.size(context, key, type)),
      }));
      return { keys: await Promise.all(keys), cursor: page.cursor && encodeCursor(page.cursor) };
    },
  });

  app.get('/v1/inspect', {
    schema: {
      hide: true,
      querystring: strict({
        key: Type.String(),
        database: Type.Integer(),
        cursor: Type.String(),
        whole: Type.Optional(Type.Boolean()),
      }),
    },
    async handler({
      caller,
      socket,
      query: { key, database, cursor, whole },
    }): Promise<KeyDetails> {
      const context = contextOf({ caller, socket }, database);
      const name = Buffer.from(key, 'latin1');
      const details = await inspector.inspect(context, name, { cursor, isWhole: whole === true });
      const { storedBytes } = await inspector.size(context, name, details.type);
      const write: Access = { kind: 'write', name };
      const denials = {
        edit: denial(caller, run(REDIS.set), write),
        delete: denial(caller, run(REDIS.del), write),
      };
      return { ...details, storedBytes, denials };
    },
  });

  app.get('/v1/usage', {
    schema: {
      hide: true,
      querystring: strict({
        prefix: Type.String(),
        database: Type.Integer(),
        cursor: Type.String(),
      }),
    },
    handler: ({ caller, socket, query: { prefix, database, cursor } }): Promise<UsagePage> =>
      kv.usage(contextOf({ caller, socket }, database), cursor, prefix),
  });

  app.get('/v1/denials', {
    schema: { hide: true },
    handler: async ({ caller }): Promise<Denials> => ({
      administer: denial(caller, run(CLUSTER_ADMIN)),
      create: denial(caller, run(REDIS.set)),
    }),
  });
}
