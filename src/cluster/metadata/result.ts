/** What a meta command comes to: the next catalogue and the reply. */
import type { ErrorCode } from '../../common/errors.js';
import type { ClusterMetadata } from './cluster-metadata.js';

export type MetaReply =
  | {
      readonly ok: true;
      readonly changed: boolean;
      /** The job that was started, or asked for before under the same request. */
      readonly job?: number;
      /** The node that joined, or is a member already with this disk. */
      readonly node?: number;
    }
  | { readonly ok: false; readonly code: ErrorCode; readonly message: string };

export interface MetaResult {
  readonly metadata: ClusterMetadata;
  readonly reply: MetaReply;
}

export interface Refusal {
  readonly code: ErrorCode;
  readonly message: string;
}

/** What a command made, by id. */
type Made = { readonly job?: number; readonly node?: number };

export const refuse = (
  metadata: ClusterMetadata,
  code: ErrorCode,
  message: string,
): MetaResult => ({
  metadata,
  reply: { ok: false, code, message },
});

export const unchanged = (metadata: ClusterMetadata, made: Made = {}): MetaResult => ({
  metadata,
  reply: { ok: true, changed: false, ...made },
});

export const changed = (metadata: ClusterMetadata, made: Made = {}): MetaResult => ({
  metadata,
  reply: { ok: true, changed: true, ...made },
});

export const byId = <T extends { readonly id: number }>(items: readonly T[], item: T): T[] =>
  [...items.filter((other) => other.id !== item.id), item].sort((a, b) => a.id - b.id);
