/** Errors of log, store and transport as the codes that doors and exit codes know. */

import { type ErrorCode, RkvError, toRkvError } from '../../common/errors.js';
import { UnknownEntryError } from '../../rpc/codec/entry/unknown.js';
import { StoreFailed, StoreOpenFailed, storeErrorCode } from '../../storage/engine/errors.js';
import {
  isNoRoom,
  isOutOfDescriptors,
  LogCorruption,
  LogFailure,
  LogMismatch,
} from '../../storage/wal/errors.js';

/** What a node ends with when one of its parts can no longer be trusted. */
export function toNodeError(thrown: unknown): RkvError {
  if (thrown instanceof RkvError) return thrown;
  if (thrown instanceof LogCorruption) {
    return new RkvError('CORRUPT', thrown.message, { cause: thrown });
  }
  if (thrown instanceof LogMismatch) {
    return new RkvError('WRONG_IDENTITY', thrown.message, { cause: thrown });
  }
  if (thrown instanceof LogFailure) {
    return new RkvError(codeOf(thrown.systemCode), thrown.message, { cause: thrown });
  }
  if (thrown instanceof StoreOpenFailed || thrown instanceof StoreFailed) {
    return new RkvError(codeOf(storeErrorCode(thrown)), thrown.message, { cause: thrown });
  }
  if (thrown instanceof UnknownEntryError) {
    const message = `${thrown.message} was written by a newer rkv: this build cannot go on`;
    return new RkvError('CONFLICT', message, { cause: thrown });
  }
  return toRkvError(thrown);
}

/**
 * What was acknowledged is in the log. Where only room was missing, or a descriptor, the node may
 * start again, and waits for it there.
 */
function codeOf(systemCode: string): ErrorCode {
  if (isNoRoom(systemCode)) return 'FULL';
  return isOutOfDescriptors(systemCode) ? 'OVERLOADED' : 'STORAGE_FAILED';
}
