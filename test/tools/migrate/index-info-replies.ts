/**
 * RESP2 replies to FT.INFO. They follow the source code of RediSearch and valkey-search, and were not
 * recorded from a server.
 */

export type Scripted = string | number | readonly Scripted[];

export function toResp(reply: Scripted): string {
  if (typeof reply === 'number') return `:${reply}\r\n`;
  if (typeof reply === 'string') return `$${Buffer.byteLength(reply)}\r\n${reply}\r\n`;
  return `*${reply.length}\r\n${reply.map(toResp).join('')}`;
}

/** @param rest - What follows the type. */
export const attribute = (identifier: string, name: string, type: string, ...rest: Scripted[]) => [
  ...['identifier', identifier, 'attribute', name, 'type', type],
  ...rest,
];

export const STATUS_TAG = attribute('status', 'status', 'TAG', 'SEPARATOR', ',');

export function infoReply({
  name = 'orders',
  documents = 3,
  on = 'HASH',
  options = [] as Scripted[],
  definition = ['default_score', '1', 'indexes_all', 'false'] as Scripted[],
  attributes = [STATUS_TAG] as Scripted[],
  rest = [] as Scripted[],
} = {}): Scripted {
  return [
    ...['index_name', name, 'index_options', options],
    ...['index_definition', ['key_type', on, 'prefixes', ['order:'], ...definition]],
    ...['attributes', attributes, 'num_docs', documents, 'gc_stats', ['bytes_collected', '0']],
    ...rest,
  ];
}
