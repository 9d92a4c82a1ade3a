/** The private routes behind the dashboard's page of indexes. Each names an index by its ID in the status. */
import { Type } from '@sinclair/typebox';
import type { FastifyRequest } from 'fastify';
import {
  type IndexDetails,
  type IndexFailure,
  MATCHES_PER_PAGE,
  type SearchPage,
} from '../../api/index-details.js';
import { asBuffer, type ByteKey, fromByteKey } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import { peerAddress } from '../../common/listener.js';
import { schemaOf } from '../../kv/search/language/definition.js';
import type { Field } from '../../kv/search/types.js';
import type { IndexDefinition } from '../../storage/store/index/types.js';
import { mayListIndex } from '../admin.js';
import type { Caller } from '../auth/caller.js';
import { ELEMENT_PREVIEW_BYTES, preview } from '../key-inspector.js';
import type { CallContext } from '../kv-service.js';
import { type App, strict } from './schema.js';
import type { HttpServerOptions } from './types.js';

const MAX_COLUMNS = 8;

const base64 = (text: ByteKey): string => fromByteKey(text).toString('base64');

/** The options of FT.CREATE that change what a query finds, or how it is sorted. */
function fieldOptions(field: Field): string[] {
  const options = [
    field.type === 'TAG' &&
      field.separator !== null &&
      `SEPARATOR ${JSON.stringify(field.separator)}`,
    field.type === 'TAG' && field.isCaseSensitive && 'CASESENSITIVE',
    field.type === 'TEXT' && field.weight !== 1 && `WEIGHT ${field.weight}`,
    field.type === 'TEXT' && !field.isStemmed && 'NOSTEM',
    field.type === 'VECTOR' && `DIM ${field.dimensions}, DISTANCE_METRIC ${field.metric}`,
    'indexesEmpty' in field && field.indexesEmpty && 'INDEXEMPTY',
    field.indexesMissing && 'INDEXMISSING',
    field.isSortable && (field.isUnnormalized ? 'SORTABLE UNF' : 'SORTABLE'),
    field.isUnindexed && 'NOINDEX',
  ];
  return options.filter((option) => option !== false);
}

export function addIndexRoutes(app: App, { kv, admin, limits }: HttpServerOptions): void {
  function findIndex(caller: Caller, id: number): IndexDefinition {
    const index = admin.indexes.get(id);
    if (index !== undefined && mayListIndex(caller, index)) return index;
    throw new RkvError('NOT_FOUND', 'the index does not exist');
  }

  const contextOf = ({
    caller,
    socket,
  }: Pick<FastifyRequest, 'caller' | 'socket'>): CallContext => ({
    caller,
    api: 'http',
    address: peerAddress(socket),
    database: 0,
    timeoutMs: limits.defaultTimeoutMs,
  });

  const byId = { hide: true, querystring: strict({ id: Type.Integer() }) };

  app.get('/v1/index', {
    schema: byId,
    async handler({ caller, query }): Promise<IndexDetails> {
      const { on, prefixes, fields } = schemaOf(findIndex(caller, query.id));
      return {
        on,
        prefixes: prefixes.map(base64),
        fields: fields.map((field) => ({
          attribute: base64(field.attribute),
          identifier: base64(field.identifier),
          type: field.type,
          options: fieldOptions(field),
        })),
      };
    },
  });

  app.get('/v1/index/failure', {
    schema: byId,
    async handler({ caller, socket, query }): Promise<IndexFailure> {
      const name = fromByteKey(findIndex(caller, query.id).name);
      const failure = await kv.indexFailure(contextOf({ caller, socket }), name);
      if (failure === null) return null;
      const { key, reason } = failure;
      return { key: asBuffer(key).toString('base64'), reason: asBuffer(reason).toString() };
    },
  });

  app.get('/v1/index/search', {
    schema: {
      hide: true,
      querystring: strict({
        id: Type.Integer(),
        query: Type.String(),
        sortBy: Type.String({ description: 'An attribute in base64, or empty.' }),
        order: Type.String(),
        offset: Type.Integer(),
      }),
    },
    async handler({ caller, socket, query }): Promise<SearchPage> {
      const index = findIndex(caller, query.id);
      const columns = schemaOf(index)
        .fields.filter(({ type }) => type !== 'VECTOR')
        .slice(0, MAX_COLUMNS)
        .map(({ attribute }) => attribute);
      const { total, matches } = await kv.search(contextOf({ caller, socket }), [
        fromByteKey(index.name),
        fromByteKey(query.query),
        ...['RETURN', columns.length, ...columns.map((column) => fromByteKey(column))],
        ...(query.sortBy ? ['SORTBY', Buffer.from(query.sortBy, 'base64'), query.order] : []),
        ...['LIMIT', query.offset, MATCHES_PER_PAGE, 'DIALECT', 2],
      ]);
      return {
        total,
        columns: columns.map(base64),
        matches: matches.map(({ key, fields }) => ({
          key: asBuffer(key).toString('base64'),
          values: columns.map((column) => {
            const value = fields.get(column);
            return value === undefined ? null : preview(value, ELEMENT_PREVIEW_BYTES);
          }),
        })),
      };
    },
  });
}
