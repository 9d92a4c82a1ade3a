/** Implements the typed RPCs of proto/kv.proto. */

import { COMPARE_OPERATORS, type TxnOperationResult } from '../../api/conditional-txn.js';
import type { ScanParameters } from '../../api/kv-calls.js';
import type { KeyedValue, StoredValue } from '../../api/kv-json.js';
import { ITEM_OVERHEAD_BYTES } from '../../api/reply.js';
import type { Requester } from '../../cluster/router/types.js';
import { RkvError } from '../../common/errors.js';
import { READ_MODES } from '../../rpc/codec/client/request.js';
import { toWaitReply } from '../../rpc/codec/client/wait.js';
import { rkv } from '../../rpc/codec/generated/client.js';
import type { Caller } from '../auth/caller.js';
import { type CallContext, type Condition, type KvService, toReadMode } from '../kv-service.js';
import type { WaitApi } from '../wait-api.js';
import { type Method, type MethodRegistry, method, type Timeout } from './methods.js';

const { v1 } = rkv;
const SCAN_PAGE_KEYS = 1000;
/** Well below the 4 MiB that gRPC clients accept by default. */
const SCAN_MESSAGE_BYTES = 1024 * 1024;

export function addKvMethods(methods: MethodRegistry, kv: KvService, waits: WaitApi): void {
  const unary = <Request extends CommonFields, Response>(
    spec: Method<Request, Response>,
    run: (request: Request, context: CallContext) => Promise<NoInfer<Response>>,
  ) => methods.unary(spec, (request, ...call) => run(request, toContext(request, ...call)));

  unary(method('Kv/Get', v1.GetRequest, v1.GetReply), async ({ key }, context) =>
    toItem(await kv.get(context, key)),
  );

  unary(method('Kv/Put', v1.PutRequest, v1.PutReply), async (request, context) => {
    const options = { ttlMs: request.ttlMs ?? undefined, condition: toCondition(request) };
    return { revision: await kv.put(context, request.key, request.value, options) };
  });

  unary(method('Kv/Delete', v1.DeleteRequest, v1.DeleteReply), async (request, context) => ({
    deleted: await kv.delete(context, request.key, request.ifRevision ?? undefined),
  }));

  unary(method('Kv/BatchGet', v1.BatchGetRequest, v1.BatchGetReply), async ({ keys }, context) => {
    const values = await kv.batchGet(context, keys);
    return { results: values.map((value, i) => ({ key: keys[i]!, item: value && toItem(value) })) };
  });

  unary(method('Kv/BatchPut', v1.BatchPutRequest, v1.BatchPutReply), async ({ items }, context) => {
    await kv.batchPut(context, items as rkv.v1.KeyValue[]);
    return {};
  });

  unary(method('Kv/Increment', v1.IncrementRequest, v1.IncrementReply), async (call, context) => {
    // An int64 is declared as a number, but is decoded as a Long and can be encoded from text.
    const value = await kv.increment(context, call.key, BigInt(String(call.by ?? 1)));
    return { value: String(value) as unknown as number };
  });

  unary(method('Kv/Txn', v1.TxnRequest, v1.TxnReply), async (request, context) => {
    const { succeeded, results } = await kv.txn(context, {
      compare: request.compare.map(toCompare),
      success: request.success.map(toOperation),
      failure: request.failure.map(toOperation),
    });
    return { succeeded, results: results.map(toOperationReply) };
  });

  methods.serverStream(
    method('Kv/Scan', v1.ScanRequest, v1.ScanReply),
    async function* (request, timeout, _ended, caller, address) {
      const { prefix, start: from, end: to, reverse, keysOnly } = request;
      let remaining = request.limit || Number.POSITIVE_INFINITY;
      let cursor: Uint8Array | null = request.after ?? null;
      do {
        const pageSize = Math.min(remaining, SCAN_PAGE_KEYS);
        const query: ScanParameters = { prefix, from, to, reverse, keysOnly, pageSize, cursor };
        const page = await kv.scan(toContext(request, timeout, caller, undefined, address), query);
        yield* toScanReplies(page.items);
        remaining -= page.items.length;
        cursor = page.cursor;
      } while (cursor !== null && remaining > 0);
    },
  );

  methods.serverStream(
    method('Kv/Wait', v1.WaitRequest, v1.WaitReply),
    async function* ({ command: name, database, args }, timeout, ended, caller) {
      for await (const message of waits.open(caller, { name, database, args }, timeout(), ended))
        yield toWaitReply(message);
    },
  );
}

interface CommonFields {
  readonly database: number;
  readonly read?: number;
  readonly maxStalenessMs?: number | null;
  readonly idempotencyKey?: string;
}

function toContext(
  request: CommonFields,
  timeout: Timeout,
  caller: Caller,
  requester: Requester | undefined,
  address: string,
): CallContext {
  const kind = READ_MODES[request.read ?? 0];
  if (kind === undefined) throw new RkvError('USAGE', `unknown read mode ${request.read}`);
  const read = toReadMode(kind, request.maxStalenessMs ?? undefined);
  const idempotencyKey = request.idempotencyKey || undefined;
  const { database } = request;
  return {
    caller,
    api: 'grpc',
    address,
    requester,
    database,
    timeoutMs: timeout(),
    read,
    idempotencyKey,
  };
}

function toCondition({ ifAbsent, ifPresent, ifRevision }: rkv.v1.PutRequest) {
  const conditions: Condition[] = [];
  if (ifAbsent) conditions.push('absent');
  if (ifPresent) conditions.push('present');
  if (typeof ifRevision === 'number') conditions.push(ifRevision);
  if (conditions.length <= 1) return conditions[0];
  throw new RkvError('USAGE', 'set at most one of if_absent, if_present and if_revision');
}

const toItem = ({ value, revision, expiresAt, type }: StoredValue) => ({
  value,
  revision,
  expiresAtMs: expiresAt,
  ...(type !== undefined && { type }),
});

const nonEmpty = (bytes?: Uint8Array | null) => (bytes?.length ? bytes : undefined);

/** Passes on every field that is set, so that `KvService.txn` rejects those that do not belong. */
function toCompare(compare: rkv.v1.Compare.$Properties) {
  const count = compare.count ?? undefined;
  return {
    key: nonEmpty(compare.key) ?? (count === undefined ? '' : undefined),
    op: compare.op ? (COMPARE_OPERATORS[compare.op] ?? compare.op) : undefined,
    value: compare.value ?? undefined,
    integer: compare.integer?.toString(),
    revision: compare.revision ?? undefined,
    exists: compare.exists ?? undefined,
    count,
    prefix: nonEmpty(compare.prefix),
    from: nonEmpty(compare.start),
    to: nonEmpty(compare.end),
  };
}

function toOperation(operation: rkv.v1.Operation.$Properties) {
  const { kind, put, increment } = operation;
  return {
    op: kind,
    key: nonEmpty(kind && operation[kind]?.key) ?? '',
    ...(put && { value: nonEmpty(put.value) ?? '', ttlMs: put.ttlMs ?? undefined }),
    by: increment?.by?.toString(),
  };
}

function toOperationReply(result: TxnOperationResult) {
  switch (result.op) {
    case 'get':
      return { get: { key: result.key, item: result.item && toItem(result.item) } };
    case 'put':
      return { put: { revision: result.revision } };
    case 'delete':
      return { delete: { deleted: result.deleted } };
    case 'increment':
      return { increment: { value: String(result.value) as unknown as number } };
  }
}

function* toScanReplies(page: readonly KeyedValue[]) {
  const items: rkv.v1.ScanItem.$Properties[] = [];
  let bytes = 0;
  for (const item of page) {
    const size = item.key.length + item.value.length + ITEM_OVERHEAD_BYTES;
    if (bytes > 0 && bytes + size > SCAN_MESSAGE_BYTES) {
      yield { items: items.splice(0) };
      bytes = 0;
    }
    items.push({ key: item.key, type: item.type, ...toItem(item) });
    bytes += size;
  }
  if (items.length > 0) yield { items };
}
