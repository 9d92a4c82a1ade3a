/**
 * fast-check generators of hostile requests. They follow each protocol's grammar closely enough to
 * get past its parser, and fill it with boundary values and large repetitions.
 */
import * as fc from 'fast-check';
import { RESP_SPECS } from '../../src/redis/commands/table.js';
import { GRPC_RULES, HTTP_RULES } from '../../src/server/auth/rules.js';
import { type Attack, command, type Payload, repeat } from './attack.js';

/** Keeps a repeated element of a few bytes near the size limit of a request. */
const MAX_REPEATS = 300_000;
const NUMBERS = [0, 1, 2, 255, 256, 2 ** 16, 2 ** 31 - 1, 2 ** 32, 2 ** 53 - 1, 2 ** 63];
const OPTIONS =
  'COUNT MATCH LIMIT BY GET STORE EX PX NX MAXLEN STREAMS FIELDS BLOCK WITHSCORES LEFT MIN IDX u63';
const JSON_FIELDS = 'compare success failure keys items key keyBase64 value op ttlMs by __proto__';
const QUERY_FIELDS = 'prefix from limit cursor timeout read maxStaleness database key token by';

const oneOfWords = (words: string) => fc.constantFrom(...words.split(' '));
const junk = fc.uint8Array({ maxLength: 40 }).map((bytes) => String.fromCharCode(...bytes));
const rarely = <T>(rare: fc.Arbitrary<T>, usual: fc.Arbitrary<T>): fc.Arbitrary<T> =>
  fc.oneof({ arbitrary: usual, weight: 7 }, { arbitrary: rare, weight: 1 });
const repeats = rarely(fc.constantFrom(5000, 50_000, MAX_REPEATS), fc.nat(5));
const number = fc.constantFrom(...NUMBERS);
/** Mostly keys that the attacker may use, and sometimes one of the other client's. */
const key = rarely<string>(fc.constant('w:0'), oneOfWords('m:a m:b m:c m:#'));
const shortToken = fc.oneof(
  key,
  key,
  number.map((value) => `${BigInt(value)}`),
  number.map((value) => `-${BigInt(value)}`),
  oneOfWords(`${OPTIONS} * - + $ > inf nan 1e309 0-1 (1 [a m:*`),
  junk,
);
const token = rarely<Payload>(
  fc
    .tuple(oneOfWords('a 9 * *a [a ? \\ %ff \xff'), fc.constantFrom(1000, 32_000, 2_000_000))
    .map(([text, times]) => ['m:', repeat(text, times)]),
  shortToken,
);
const delivery = {
  connections: rarely(fc.constant(10), fc.constant(1)),
  reads: rarely(fc.constant(false), fc.constant(true)),
};

/** A command name, then the right number of arguments, then a repeated group of arguments. */
const invocation = fc.constantFrom(...RESP_SPECS).chain(({ name, arity }) => {
  const words = name.split('|');
  const count = Math.max(0, Math.abs(arity) - words.length);
  return fc.record({
    words: fc.constant(words),
    head: fc.tuple(...Array.from({ length: count }, (_, i) => (i === 0 ? key : token))),
    tail: fc.array(shortToken, { maxLength: arity < 0 ? 2 : 0 }),
    times: repeats,
  });
});

const respCommand = invocation.map(({ words, head, tail, times }) =>
  command([...words, ...head], tail, times),
);
const malformedResp = fc.oneof(
  junk,
  fc.tuple(oneOfWords('* $ % ~ > |'), number).map(([type, length]) => `${type}${length}\r\n`),
  repeats.map((times) => repeat('*1\r\n', times)),
);

const respAttack: fc.Arbitrary<Attack> = fc.record({
  ...delivery,
  api: rarely<'redis' | 'redisCluster'>(fc.constant('redisCluster'), fc.constant('redis')),
  bytes: fc
    .tuple(
      fc.array(respCommand, { minLength: 1 }),
      fc.boolean(),
      rarely(malformedResp, fc.constant('')),
    )
    .map(([commands, inMulti, ending]) => [
      inMulti ? [command(['MULTI']), commands, command(['EXEC'])] : commands,
      ending,
    ]),
});

const jsonLeaf = fc.oneof(
  oneOfWords('null true 1e999 -1 {} [] "get" "put" "increment" "\\ud800"'),
  number.map(String),
  key.map((text) => `"${text}"`),
);
const { json } = fc.letrec<{ json: Payload }>((tie) => ({
  json: fc.oneof(
    { maxDepth: 3 },
    jsonLeaf,
    token.map((text) => ['"', text, '"']),
    tie('json').map((element) => ['[', element, ']']),
    fc
      .array(fc.tuple(oneOfWords(JSON_FIELDS), tie('json')), { maxLength: 3 })
      .map((fields) => [
        '{',
        fields.map(([name, value], i) => [i ? ',' : '', `"${name}":`, value]),
        '}',
      ]),
    fc.tuple(jsonLeaf, repeats).map(([leaf, times]) => ['[', repeat(`${leaf},`, times), '0]']),
    fc
      .tuple(jsonLeaf, repeats)
      .map(([leaf, times]) => ['{', repeat(`"#":${leaf},`, times), '"":0}']),
    repeats.map((times) => [repeat('[', times), repeat(']', times)]),
  ),
}));

const httpAttack: fc.Arbitrary<Attack> = fc.constantFrom(...HTTP_RULES.keys()).chain((route) => {
  const [method = '', pattern = ''] = route.split(' ');
  const [before = '', after] = pattern.split(/:\w+/);
  const segment = rarely<Payload>(token, oneOfWords('m:a m:b 1 .. %00'));
  return fc.record({
    ...delivery,
    api: fc.constant('http' as const),
    method: fc.constant(method),
    path: fc
      .tuple(segment, fc.array(fc.tuple(oneOfWords(QUERY_FIELDS), token), { maxLength: 2 }))
      .map(([id, query]) => [
        after === undefined ? before : [before, id, after],
        query.map(([name, value], i) => [i ? '&' : '?', `${name}=`, value]),
      ]),
    headers: rarely<Payload>(
      fc
        .tuple(
          oneOfWords('If-Match Idempotency-Key Transfer-Encoding Origin X-#'),
          shortToken,
          repeats,
        )
        .map(([name, value, times]) => repeat(`${name}: ${value}\r\n`, times)),
      fc.constant(''),
    ),
    body: method === 'GET' ? rarely(json, fc.constant('')) : json,
  });
});

/** Long tokens are not escaped, so some of them make the body malformed. */
const quoted = (text: Payload): Payload =>
  typeof text === 'string'
    ? Buffer.from(JSON.stringify(text)).toString('latin1')
    : ['"', text, '"'];
const jsonList = (items: readonly Payload[]): Payload =>
  items.map((item, i) => [i ? ',' : '', item]);
const restCommand = invocation.map(
  ({ words, head, tail, times }): Payload => [
    '[',
    jsonList([...words, ...head].map(quoted)),
    repeat(
      tail.map((text) => [',', quoted(text)]),
      times,
    ),
    ']',
  ],
);

const restRequest = (
  path: fc.Arbitrary<Payload>,
  body: fc.Arbitrary<Payload>,
): fc.Arbitrary<Attack> =>
  fc.record({
    ...delivery,
    api: fc.constant('http' as const),
    method: fc.constant('POST'),
    path: path.map((rest) => ['/upstash/', rest]),
    headers: fc.constantFrom('', 'Upstash-Encoding: base64\r\n'),
    body: rarely(json, body),
  });

const restAttack = fc.oneof(
  restRequest(fc.constant(''), restCommand),
  restRequest(
    oneOfWords('pipeline multi-exec'),
    fc.array(restCommand).map((commands) => ['[', jsonList(commands), ']']),
  ),
  restRequest(fc.tuple(oneOfWords('subscribe/ psubscribe/ get/ set/'), token), fc.constant('')),
);

const fieldNumber = fc.oneof(fc.integer({ min: 1, max: 4 }), fc.integer({ min: 1, max: 13 }));
const { message } = fc.letrec<{ message: Payload; field: Payload }>((tie) => ({
  message: fc.array(tie('field'), { maxLength: 4 }),
  field: fc.oneof(
    { maxDepth: 2 },
    fc.record({ field: fieldNumber, of: token }),
    fc.record({ field: fieldNumber, varint: number }),
    fc.record({ field: fieldNumber, of: tie('message') }),
    fc.record({ repeat: fc.record({ field: fieldNumber, of: shortToken }), times: repeats }),
  ),
}));

/** A `ClientFrame` of proto/kv.proto, with arbitrary values in each request's numeric fields. */
const sessionFrame: fc.Arbitrary<Payload> = fc
  .array(
    fc.tuple(
      invocation,
      fc.array(fc.record({ field: fc.integer({ min: 5, max: 12 }), varint: number }), {
        maxLength: 3,
      }),
    ),
    { minLength: 1 },
  )
  .map((requests) => [
    { field: 1, of: repeat('s', 16) },
    requests.map(([{ words, head, tail, times }, numbers]) => ({
      field: 2,
      of: [
        { field: 2, of: words.join('|') },
        head.map((of) => ({ field: 4, of })),
        repeat(
          tail.map((of) => ({ field: 4, of })),
          times,
        ),
        numbers,
      ],
    })),
  ]);

const grpcCall = (path: fc.Arbitrary<string>, body: fc.Arbitrary<Payload>): fc.Arbitrary<Attack> =>
  fc.record({
    ...delivery,
    api: fc.constant('grpc' as const),
    path,
    message: body,
    streams: rarely(fc.constant(10), fc.constant(1)),
    gzip: fc.boolean(),
  });
const rpcs = (isAdmin: boolean) =>
  fc.constantFrom(
    ...[...GRPC_RULES].filter(([, rule]) => (rule === 'admin') === isAdmin).map(([path]) => path),
  );

export const RANDOM_ATTACKS = {
  RESP: respAttack,
  HTTP: httpAttack,
  REST: restAttack,
  gRPC: fc.oneof(
    grpcCall(rarely(rpcs(true), rpcs(false)), rarely(junk, message)),
    grpcCall(fc.constant('/rkv.v1.Kv/Session'), sessionFrame),
  ),
};
