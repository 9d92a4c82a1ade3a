/** Building blocks for route schemas, which give validation, handler types and OpenAPI. */
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import { type Static, type TProperties, type TSchema, Type } from '@sinclair/typebox';
import { TypeCompiler } from '@sinclair/typebox/compiler';
import type {
  FastifyBaseLogger,
  FastifyInstance,
  FastifySchemaCompiler,
  FastifyTypeProvider,
} from 'fastify';
import { RkvError } from '../../common/errors.js';
import { parseDurationFlag } from '../../config/units.js';
import { PROBLEM_TYPE } from './problem.js';
import type { HttpLimits } from './types.js';

interface TypeBoxProvider extends FastifyTypeProvider {
  validator: this['schema'] extends TSchema ? Static<this['schema']> : unknown;
  serializer: unknown;
}

/** A Fastify instance that infers the types of requests from their schemas. */
export type App = FastifyInstance<
  Server,
  IncomingMessage,
  ServerResponse,
  FastifyBaseLogger,
  TypeBoxProvider
>;

/** Longer request timeouts are clamped to this. */
export const MAX_TIMEOUT_MS = 60_000;

/** An object that rejects unknown fields, so that a misspelled option is not silently ignored. */
export const strict = <T extends TProperties>(properties: T) =>
  Type.Object(properties, { additionalProperties: false });

export const nullable = <T extends TSchema>(schema: T) => Type.Union([schema, Type.Null()]);

export const optionalText = (description: string) => Type.Optional(Type.String({ description }));

export const optionalFlag = (description: string) => Type.Optional(Type.Boolean({ description }));

export const TIMEOUT_QUERY = {
  timeout: optionalText('How long the node keeps trying, such as 500ms or 10s. At most 60s.'),
};

/** Parses a duration into milliseconds. The unit is required: `ttl=60` would be ambiguous. */
export function parseDuration(name: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  if (/[a-z]$/i.test(text)) return parseDurationFlag(name, text);
  throw new RkvError('USAGE', `${name}: '${text}' has no unit; use a value like 500ms, 10s or 2m`);
}

/** Returns a request's timeout in milliseconds. */
export const requestTimeout = (query: { timeout?: string }, limits: HttpLimits): number =>
  Math.min(parseDuration('timeout', query.timeout) || limits.defaultTimeoutMs, MAX_TIMEOUT_MS);

const Problem = Type.Object({
  title: Type.String(),
  status: Type.Integer(),
  detail: Type.String(),
  code: Type.String({ description: 'A stable rkv error code, such as NO_LEADER.' }),
  kind: Type.String({ description: 'usage, refused, unknown or fatal.' }),
  retryable: Type.Boolean(),
  shard: Type.Optional(Type.Integer()),
  hint: Type.Optional(Type.String()),
});

/** Describes a route's successful response and its errors. */
export const responses = (success: object, status = 200): Record<string, object> => ({
  [status]: { description: 'Success', ...success },
  default: { description: 'Error', content: { [PROBLEM_TYPE]: { schema: Problem } } },
});

/** Converts URL parameters to their declared types. Anything inexact is left to fail validation. */
function convertParameters(schema: TSchema, parameters: Record<string, unknown>): void {
  for (const name in parameters) {
    const text = String(parameters[name]);
    const type = schema.properties[name]?.type;
    if (type === 'integer' && /^-?\d+$/.test(text)) parameters[name] = Number(text);
    if (type === 'boolean' && /^(true|false|)$/.test(text)) parameters[name] = text !== 'false';
  }
}

/** Replaces Fastify's default validator, whose coercion would store a JSON null as ''. */
export const compileValidator: FastifySchemaCompiler<TSchema> = ({ schema, httpPart }) => {
  if (schema.format === 'binary') return () => true;
  const checker = TypeCompiler.Compile(schema);
  return (input) => {
    const value = input ?? {};
    if (httpPart === 'querystring' || httpPart === 'params') convertParameters(schema, value);
    if (checker.Check(value)) return value === input || { value };
    const { path, message, schema: failed } = checker.Errors(value).First()!;
    const choices = failed.anyOf?.map((choice: TSchema) => choice.const ?? choice.type);
    const reason = choices ? `expected one of ${choices.join(', ')}` : message.toLowerCase();
    // Fastify passes an error through unchanged if it already has a code.
    return { error: new RkvError('USAGE', `${httpPart}${path.slice(0, 200)}: ${reason}`) };
  };
};
