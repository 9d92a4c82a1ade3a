/** Configures the AWS SDK, retries its calls, and translates its errors. */
import { setMaxListeners } from 'node:events';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { S3, type S3ServiceException } from '@aws-sdk/client-s3';
import { Backoff } from '../../../common/backoff.js';
import { RkvError } from '../../../common/errors.js';

/** Within each try of a call, the SDK makes up to three requests. */
export interface S3Limits {
  /** A request fails once its connection has been silent for this long. */
  readonly idleMs: number;
  /** How long an ordinary call is retried. */
  readonly retryMs: number;
  /** How long a step of a long transfer is retried, since its failure wastes all earlier steps. */
  readonly transferRetryMs: number;
  /** The most names in one page of a listing. */
  readonly pageSize: number;
}

export const DEFAULT_LIMITS: S3Limits = {
  idleMs: 15_000,
  retryMs: 2000,
  transferRetryMs: 120_000,
  pageSize: 1000,
};

const RETRY = new Backoff(200, 3000);
/** AWS redirects to the bucket's region, and most other servers expect this one. */
const DEFAULT_REGION = 'us-east-1';

/** Error codes that ask for a retry whatever their status, which some servers give as 400 or 403. */
const THROTTLING =
  /Throttl|SlowDown|TooManyRequests|(Request|Bandwidth)LimitExceeded|PriorRequestNotComplete|^RequestTimeout/;

type SdkError = Error & Partial<Pick<S3ServiceException, '$metadata'>> & { code?: string };
type Send<T> = (s3: S3, options: { abortSignal: AbortSignal }) => Promise<T>;

export const statusOf = (thrown: unknown): number | undefined =>
  (thrown as SdkError).$metadata?.httpStatusCode;

/** For `catch`. Returns null if an object or an upload does not exist, but throws if its bucket does not. */
export function nullIfMissing(thrown: unknown): null {
  if (statusOf(thrown) === 404 && (thrown as SdkError).name !== 'NoSuchBucket') return null;
  throw thrown;
}

function translate(action: string, cause: SdkError): RkvError {
  const { name, message, code = '' } = cause;
  const status = statusOf(cause) ?? 0;
  const [firstLine] = message.split('\n');
  const reason = status >= 300 ? `${firstLine} (${name}, HTTP ${status})` : firstLine || code;
  const error = (rkvCode: RkvError['code'], hint?: string, text = reason) =>
    new RkvError(rkvCode, `cannot ${action}: ${text}`, { cause, ...(hint && { hint }) });
  const checkEndpoint = 'check the URL, AWS_ENDPOINT_URL and AWS_REGION';

  if (/^(Credentials|Token)Provider|^InvalidAccessKeyId|^SignatureDoesNot|^ExpiredToken/.test(name))
    return error(
      'UNAUTHENTICATED',
      'check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, AWS_PROFILE, or the role of this machine',
    );
  if (/CERT|ERR_SSL|EPROTO|UNABLE_TO_VERIFY/.test(code))
    return error('TLS_FAILED', 'for a private CA, set NODE_EXTRA_CA_CERTS');
  if (code === 'ERR_INVALID_URL' || name === 'EndpointError') return error('USAGE', checkEndpoint);
  if (name === 'NoSuchBucket')
    return error('USAGE', `create it, or ${checkEndpoint}`, 'the bucket does not exist');
  if (name === 'InvalidObjectState')
    return error(
      'CONFLICT',
      "retrieve the chain's objects first, as with 'aws s3api restore-object', and keep lifecycle rules from moving the archive there",
      'it is in an offline storage class, such as Glacier',
    );
  if (THROTTLING.test(name)) return error('OVERLOADED');
  if (status === 507 || /Quota/.test(name)) return error('FULL');
  if (status === 401 || status === 403)
    return error('NOT_ALLOWED', 'docs/guide/backup.md#s3 lists the permissions that are needed');
  if (status === 412) return error('CONFLICT', undefined, 'it was replaced in the meantime');
  if (status === 501)
    return error('USAGE', 'the server must support If-None-Match, and any encryption you ask for');
  // A 409 reports concurrent conditional writes, and a retry finds out which one won.
  if (status >= 500 || [408, 409, 429].includes(status)) return error('OVERLOADED');
  if (status >= 300) return error('USAGE', checkEndpoint);
  const isSilent = name === 'TimeoutError' && code === '';
  return error('UNREACHABLE', checkEndpoint, isSilent ? 'the server does not respond' : reason);
}

/**
 * S3 can report a failure in the body of a response with the status 200. The SDK notices that only if
 * `</Error>` are the very last bytes, and would otherwise take a failed upload for stored, or a failed
 * listing for empty. This makes it notice despite a final newline.
 */
function detectErrorBodies({ middlewareStack }: S3): void {
  middlewareStack.add(
    (next, { commandName }) =>
      async (args) => {
        const result = await next(args);
        const response = result.response as { statusCode: number; body: Readable };
        if (response.statusCode !== 200 || commandName === 'GetObjectCommand') return result;
        const body = await buffer(response.body);
        if (body.toString().trimEnd().endsWith('</Error>')) response.statusCode = 503;
        response.body = Readable.from([body]);
        return result;
      },
    { step: 'deserialize', priority: 'low' },
  );
}

export class S3Connection {
  readonly #s3: S3;
  readonly limits: S3Limits;
  readonly #closer = new AbortController();

  constructor(limits: S3Limits) {
    // The warning is about later releases of the SDK, and this one ships inside our package.
    process.env.AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED ??= 'true';
    const defaults = new S3({}).config;
    // Unlike the AWS CLI, the SDK ignores AWS_DEFAULT_REGION.
    const region =
      process.env.AWS_REGION ||
      process.env.AWS_DEFAULT_REGION ||
      defaults.region().catch(() => DEFAULT_REGION);
    this.#s3 = new S3({
      region: async () => region,
      followRegionRedirects: true,
      // Other servers rarely have a DNS name for each bucket. The endpoint may come from a profile.
      endpointProvider: (params, context) =>
        defaults.endpointProvider({ ...params, ForcePathStyle: Boolean(params.Endpoint) }, context),
      // Many of them also reject the newer checksum headers, so uploads carry Content-MD5 instead.
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
      // The SDK would open a new connection for each large request.
      expectContinueHeader: false,
      requestHandler: { connectionTimeout: limits.idleMs, socketTimeout: limits.idleMs },
    });
    detectErrorBodies(this.#s3);
    this.limits = limits;
    setMaxListeners(0, this.#closer.signal);
  }

  /**
   * Runs `send`, which must be idempotent, and repeats it after transient failures. Unlike the SDK's
   * retries, that includes the reading of a response's body.
   *
   * @param action - Completes the message "cannot …".
   */
  call<T>(action: string, send: Send<T>): Promise<T> {
    return this.#retry(action, send, this.limits.retryMs);
  }

  /** Like `call`, but outlasts a short outage. */
  transfer<T>(action: string, send: Send<T>): Promise<T> {
    return this.#retry(action, send, this.limits.transferRetryMs);
  }

  close(): void {
    this.#closer.abort();
    this.#s3.destroy();
  }

  async #retry<T>(action: string, send: Send<T>, retryMs: number): Promise<T> {
    const { signal } = this.#closer;
    const deadline = performance.now() + retryMs;
    for (let failures = 0; !signal.aborted; failures++) {
      try {
        return await send(this.#s3, { abortSignal: signal });
      } catch (thrown) {
        if (signal.aborted) break;
        const error = translate(action, thrown as SdkError);
        if (!error.retryable || performance.now() >= deadline) throw error;
      }
      await delay(RETRY.delayMs(failures), undefined, { signal }).catch(() => undefined);
    }
    throw new RkvError('CANCELLED', `cannot ${action}: the connection has been closed`);
  }
}
