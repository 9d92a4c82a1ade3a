/** The things that a request can need permission for. */
import type { AclCommand } from '../../api/acl-rules.js';
import { prefixEnd } from '../../api/key-range.js';
import { EMPTY_BYTES } from '../../common/bytes.js';

export type Access =
  /** Runs all of these commands, on the keys and channels that follow up to the next `run`. */
  | {
      readonly kind: 'run';
      readonly commands: readonly AclCommand[];
      readonly firstArg?: Uint8Array | undefined;
    }
  | {
      readonly kind: 'read' | 'write' | 'publish' | 'subscribe' | 'subscribe-pattern';
      /** A key, a channel or a channel pattern. */
      readonly name: Uint8Array;
    }
  /** Reads any key with `from <= key < to`. A null `to` is unbounded. */
  | { readonly kind: 'scan'; readonly from: Uint8Array; readonly to: Uint8Array | null }
  /** Writes any key that starts with `name`. */
  | { readonly kind: 'write-prefix'; readonly name: Uint8Array }
  | { readonly kind: 'write-all' }
  /** `unknown` stands for a request whose keys cannot be determined, and needs access to all. */
  | { readonly kind: 'unknown'; readonly action: string };

export const run = (...commands: AclCommand[]): Access => ({ kind: 'run', commands });

export const scanPrefix = (prefix: Uint8Array): Access => ({
  kind: 'scan',
  from: prefix,
  to: prefixEnd(prefix),
});

export const SCAN_ALL = scanPrefix(EMPTY_BYTES);
