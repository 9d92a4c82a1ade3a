/** Fatal node errors and their mapping to rkv error codes. */

import { type ErrorCode, RkvError, toRkvError } from '../common/errors.js';
import { isDiskError } from '../common/volume.js';
import { UnknownEntryError } from '../kv/entry/errors.js';
import { StoreFailed, StoreOpenFailed, storeErrorCode } from '../storage/engine/ordered-store.js';
import {
  isDiskFull,
  isOutOfDescriptors,
  LogCorruption,
  LogFailure,
  LogMismatch,
} from '../storage/wal/log.js';

/** The WAL is readable but incomplete, so the node may have forgotten votes and entries. */
export class LostLogError extends Error {
  constructor(evidence: string) {
    super(`${evidence}: the log has lost synced data`);
  }
}

/** Converts a WAL, store or codec failure to the error that the node exits with. */
export function toNodeError(thrown: unknown): RkvError {
  if (thrown instanceof RkvError) return thrown;
  const code = errorCodeOf(thrown);
  if (code === null) return toRkvError(thrown);
  return new RkvError(code, (thrown as Error).message, { cause: thrown });
}

function errorCodeOf(thrown: unknown): ErrorCode | null {
  if (thrown instanceof LogCorruption || thrown instanceof LostLogError) return 'CORRUPT';
  if (thrown instanceof LogMismatch) return 'WRONG_IDENTITY';
  if (thrown instanceof LogFailure) return storageErrorCode(thrown.systemCode);
  if (thrown instanceof StoreOpenFailed || thrown instanceof StoreFailed)
    return storageErrorCode(storeErrorCode(thrown));
  if (isDiskError(thrown)) return 'STORAGE_FAILED';
  return thrown instanceof UnknownEntryError ? 'CONFLICT' : null;
}

/**
 * Running out of disk space or file descriptors loses no acknowledged data, so these get codes that
 * allow a restart.
 */
function storageErrorCode(systemCode: string): ErrorCode {
  if (isDiskFull(systemCode)) return 'FULL';
  return isOutOfDescriptors(systemCode) ? 'OVERLOADED' : 'STORAGE_FAILED';
}

/** Captures a node's first fatal error. Later errors are consequences and are ignored. */
export class FailureSignal {
  readonly promise: Promise<RkvError>;
  #resolve: (error: RkvError) => void = () => undefined;

  constructor() {
    this.promise = new Promise((resolve) => {
      this.#resolve = resolve;
    });
  }

  /** Awaits `work`, but rejects if the node fails first: a failed WAL never runs its callbacks. */
  race<T>(work: Promise<T>): Promise<T> {
    const failed = this.promise.then((error) => Promise.reject(error));
    return Promise.race([work, failed]);
  }

  readonly report = (thrown: unknown): void => this.#resolve(toNodeError(thrown));
}
