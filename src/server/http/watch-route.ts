/** The watch route, which streams key changes as server-sent events. */

import { once } from 'node:events';
import { Type } from '@sinclair/typebox';
import { watchMessageJson } from '../../api/kv-json.js';
import type { WatchMessage } from '../../api/watch.js';
import { RkvError, toRkvError, withResumeToken } from '../../common/errors.js';
import { apiStatus } from '../api.js';
import { overloaded } from './flow-control.js';
import { WriteQuery } from './kv-routes.js';
import { problemJson } from './problem.js';
import { type App, optionalFlag, optionalText, responses, strict } from './schema.js';
import type { HttpServerOptions } from './types.js';

const EVENT_STREAM = 'text/event-stream';
export const EVENT_HEADERS = {
  'content-type': EVENT_STREAM,
  'cache-control': 'no-store, no-transform',
  // Stops nginx from holding events back.
  'x-accel-buffering': 'no',
  // A connection that became idle during shutdown would delay it.
  connection: 'close',
};

const Events = Type.String({
  description:
    'Events named put, delete, expire, flush, created, synced or progress, with a resume token as ' +
    'the ID and JSON as the data. A final event named error holds problem details and resumeToken.',
});

const formatEvent = (message: WatchMessage): string =>
  `event: ${message.type}\nid: ${message.token}\ndata: ${JSON.stringify(watchMessageJson(message))}\n\n`;

/** Sends server-sent events (HTML Living Standard, section 9.2). */
export function addWatchRoute(app: App, { watches, logger }: HttpServerOptions): void {
  app.get('/v1/watch', {
    exposeHeadRoute: false,
    schema: {
      tags: ['Watch'],
      operationId: 'watch',
      summary: 'Stream the changes to a key or prefix as server-sent events',
      querystring: strict({
        key: optionalText('The key to watch.'),
        prefix: optionalText('Replaces `key`. An empty prefix matches every key.'),
        initial: optionalFlag('Start with the existing keys. Ignored when resuming.'),
        resume: optionalText('Continue after the event with this token.'),
        database: WriteQuery.properties.database,
      }),
      headers: Type.Object({ 'last-event-id': optionalText('Overrides `resume`.') }),
      response: responses({ content: { [EVENT_STREAM]: { schema: Events } } }),
    },
    async handler({ caller, query, headers, socket }, reply) {
      const { key, prefix, initial, database = 0 } = query;
      if ((key === undefined) === (prefix === undefined))
        throw new RkvError('USAGE', 'pass exactly one of ?key= and ?prefix=');
      const request = {
        database,
        key: Buffer.from(key ?? prefix!, 'latin1'),
        isPrefix: key === undefined,
        initial,
        resumeToken: headers['last-event-id'] || query.resume,
      };
      const response = reply.raw;
      const ended = new AbortController();
      const { signal } = ended;
      response.once('close', () => ended.abort());
      if (response.destroyed) ended.abort();
      let token: string | undefined;
      try {
        for await (const batch of watches.open(caller, request, signal)) {
          if (!response.headersSent) reply.hijack().raw.writeHead(200, EVENT_HEADERS);
          const text = await app.scheduler.runTimed(() => batch.map(formatEvent).join(''));
          if (!app.connections.reserve(socket, text.length))
            throw withResumeToken(overloaded(), token);
          token = batch.at(-1)?.token;
          if (!response.write(text)) await once(response, 'drain', { signal });
          app.connections.release(socket);
        }
      } catch (thrown) {
        if (!response.headersSent) throw thrown;
        if (signal.aborted) return;
        const error = toRkvError(thrown);
        if (error.code === 'INTERNAL') logger.error({ error: error.message }, 'watch failed');
        response.write(`event: error\ndata: ${problemJson(error, apiStatus(error).http)}\n\n`);
      }
      reply.hijack().raw.end();
    },
  });
}
