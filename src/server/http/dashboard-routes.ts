/** Serves the dashboard's files and the private routes behind its key browser. */
import { readdir, readFile } from 'node:fs/promises';
import { extname } from 'node:path';
import { Type } from '@sinclair/typebox';
import type { FastifyReply, FastifyRequest } from 'fastify';
import type { BytesPreview, KeyDetails, KeyList } from '../../api/key-details.js';
import { decodeCursor, encodeCursor } from '../../api/kv-json.js';
import { asBuffer } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import { peerAddress } from '../../common/listener.js';
import { PACKAGE_ROOT } from '../../config/release.js';
import type { CallContext } from '../kv-service.js';
import { type App, strict } from './schema.js';
import type { HttpServerOptions } from './types.js';

const ELEMENT_PREVIEW_BYTES = 1024;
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

export function addDashboardRoutes(app: App, { kv, limits }: HttpServerOptions): void {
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
        ...(await kv.size(context, key, type)),
      }));
      return { keys: await Promise.all(keys), cursor: page.cursor && encodeCursor(page.cursor) };
    },
  });

  app.get('/v1/inspect', {
    schema: {
      hide: true,
      querystring: strict({ key: Type.String(), database: Type.Integer(), cursor: Type.String() }),
    },
    async handler({ caller, socket, query: { key, database, cursor } }): Promise<KeyDetails> {
      const context = contextOf({ caller, socket }, database);
      const name = Buffer.from(key, 'latin1');
      const { type, revision, ttlMs, contents } = await kv.inspect(context, name, cursor);
      const { storedBytes } = await kv.size(context, name, type);
      const textLength = type === 'string' || type === 'ReJSON-RL' ? contents?.length : undefined;
      const maxBytes = textLength === undefined ? ELEMENT_PREVIEW_BYTES : undefined;
      const preview = (bytes: Uint8Array): BytesPreview => ({
        base64: asBuffer(bytes).toString('base64', 0, maxBytes),
        totalBytes: textLength ?? bytes.length,
      });
      return {
        type,
        revision,
        storedBytes,
        ttlMs,
        contents: contents && {
          ...contents,
          elements: contents.elements.map((parts) => parts.map(preview)),
        },
      };
    },
  });
}
