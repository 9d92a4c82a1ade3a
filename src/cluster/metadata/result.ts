/** The result of a metadata command: the new metadata and the reply. */
import type { ErrorCode } from '../../common/errors.js';
import type { ClusterMetadata } from './cluster-metadata.js';

export type MetaReply =
  | {
      readonly ok: true;
      readonly changed: boolean;
      /** The new job, or the existing one with the same idempotency key. */
      readonly job?: number;
      /** The new node, or the existing one with the same disk. */
      readonly node?: number;
    }
  | { readonly ok: false; readonly code: ErrorCode; readonly message: string };

export interface MetaResult {
  readonly metadata: ClusterMetadata;
  readonly reply: MetaReply;
}

export interface Rejection {
  readonly code: ErrorCode;
  readonly message: string;
}

type CreatedIds = { readonly job?: number; readonly node?: number };

export const reject = (
  metadata: ClusterMetadata,
  code: ErrorCode,
  message: string,
): MetaResult => ({
  metadata,
  reply: { ok: false, code, message },
});

export const unchanged = (metadata: ClusterMetadata, ids: CreatedIds = {}): MetaResult => ({
  metadata,
  reply: { ok: true, changed: false, ...ids },
});

export const changed = (metadata: ClusterMetadata, ids: CreatedIds = {}): MetaResult => ({
  metadata,
  reply: { ok: true, changed: true, ...ids },
});
