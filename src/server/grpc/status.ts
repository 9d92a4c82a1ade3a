/** Reports rkv's errors as gRPC statuses. */
import { Metadata, type StatusObject, status } from '@grpc/grpc-js';
import { RkvError, toRkvError } from '../../common/errors.js';
import { ERROR_TRAILER } from '../../rpc/codec/client/admin.js';
import { encodeError } from '../../rpc/codec/client/error.js';
import { apiStatus } from '../api.js';

/** The error code as text, for clients that do not decode the binary trailer. */
export const CODE_TRAILER = 'rkv-error-code';
const RESUME_TOKEN_TRAILER = 'rkv-resume-token';
const MAX_DETAILS_BYTES = 2048;

export const tooManyUnsentReplies = (): RkvError =>
  new RkvError(
    'OVERLOADED',
    'too many unsent replies; read pending replies before sending more requests',
  );

export function toGrpcStatus(thrown: unknown): StatusObject {
  const error = toRkvError(thrown);
  const metadata = new Metadata();
  metadata.set(CODE_TRAILER, error.code);
  metadata.set(ERROR_TRAILER, encodeError(error));
  const { resumeToken } = error.details;
  if (resumeToken !== undefined) metadata.set(RESUME_TOKEN_TRAILER, resumeToken);
  // grpc-js throws on an unpaired surrogate, which a message that quotes the client's text can have.
  const details = Buffer.from(`${error.code}: ${error.message}`).toString(
    'utf8',
    0,
    MAX_DETAILS_BYTES,
  );
  return { code: status[apiStatus(error).grpc], details, metadata };
}
