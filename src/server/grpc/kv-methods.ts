/** Implements the typed RPCs of proto/kv.proto. */
import { RkvError } from '../../common/errors.js';
import type { KeyedValue, StoredValue } from '../../common/kv-json.js';
import { ITEM_OVERHEAD_BYTES } from '../../common/reply.js';
import { rkv } from '../../rpc/codec/generated/client.js';
import {
  type CallContext,
  type Condition,
  type KvService,
  type ScanPage,
  toReadMode,
} from '../kv-service.js';
import { type MethodRegistry, method, type Timeout } from './methods.js';

const { v1 } = rkv;
/** Indexed by the ReadMode enum. */
const READ_MODES = ['linearizable', 'follower', 'lease', 'stale'] as const;
const SCAN_PAGE_KEYS = 1000;
/** Well below the 4 MiB that gRPC clients accept by default. */
const SCAN_MESSAGE_BYTES = 1024 * 1024;

export function addKvMethods(methods: MethodRegistry, kv: KvService): void {
  methods.unary(method('Kv/Get', v1.GetRequest, v1.GetReply), async (request, timeout) =>
    toItem(await kv.get(context(request, timeout), request.key)),
  );

  methods.unary(method('Kv/Put', v1.PutRequest, v1.PutReply), async (request, timeout) => ({
    revision: await kv.put(context(request, timeout), request.key, request.value, {
      ttlMs: request.ttlMs ?? undefined,
      condition: toCondition(request),
    }),
  }));

  methods.unary(
    method('Kv/Delete', v1.DeleteRequest, v1.DeleteReply),
    async (request, timeout) => ({
      deleted: await kv.delete(
        context(request, timeout),
        request.key,
        request.ifRevision ?? undefined,
      ),
    }),
  );

  methods.unary(
    method('Kv/BatchGet', v1.BatchGetRequest, v1.BatchGetReply),
    async (request, timeout) => {
      const values = await kv.batchGet(context(request, timeout), request.keys);
      return {
        results: values.map((value, i) => ({
          key: request.keys[i]!,
          item: value && toItem(value),
        })),
      };
    },
  );

  methods.unary(
    method('Kv/BatchPut', v1.BatchPutRequest, v1.BatchPutReply),
    async (request, timeout) => {
      await kv.batchPut(context(request, timeout), request.items as rkv.v1.KeyValue[]);
      return {};
    },
  );

  methods.unary(
    method('Kv/Increment', v1.IncrementRequest, v1.IncrementReply),
    async (request, timeout) => {
      // An int64 is declared as a number, but is decoded as a Long and can be encoded from text.
      const by = BigInt(String(request.by ?? 1));
      const value = await kv.increment(context(request, timeout), request.key, by);
      return { value: String(value) as unknown as number };
    },
  );

  methods.serverStream(
    method('Kv/Scan', v1.ScanRequest, v1.ScanReply),
    async function* (request, timeout) {
      const { prefix, start: from, end: to, reverse, keysOnly } = request;
      let remaining = request.limit || Number.POSITIVE_INFINITY;
      let cursor: Uint8Array | null = request.after ?? null;
      do {
        const limit = Math.min(remaining, SCAN_PAGE_KEYS);
        const query = { prefix, from, to, reverse, keysOnly, limit };
        const page: ScanPage = await kv.scan(context(request, timeout), { ...query, cursor });
        yield* toScanReplies(page.items);
        remaining -= page.items.length;
        cursor = page.cursor;
      } while (cursor !== null && remaining > 0);
    },
  );
}

function context(
  request: { database: number; read?: number; maxStalenessMs?: number | null },
  timeout: Timeout,
): CallContext {
  const kind = READ_MODES[request.read ?? 0];
  if (kind === undefined) throw new RkvError('USAGE', `unknown read mode ${request.read}`);
  const read = toReadMode(kind, request.maxStalenessMs ?? undefined);
  return { database: request.database, timeoutMs: timeout(), read };
}

function toCondition({ ifAbsent, ifPresent, ifRevision }: rkv.v1.PutRequest) {
  const conditions: Condition[] = [];
  if (ifAbsent) conditions.push('absent');
  if (ifPresent) conditions.push('present');
  if (typeof ifRevision === 'number') conditions.push(ifRevision);
  if (conditions.length <= 1) return conditions[0];
  throw new RkvError('USAGE', 'set at most one of if_absent, if_present and if_revision');
}

const toItem = ({ value, revision, expiresAt }: StoredValue) => ({
  value,
  revision,
  expiresAtMs: expiresAt,
});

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
