/**
 * Uploads a stream with one part in memory. The SDK's `Upload` gives up after an outage of a second.
 */
import { createHash } from 'node:crypto';
import type { CompletedPart, CreateMultipartUploadRequest } from '@aws-sdk/client-s3';
import { RkvError } from '../../../common/errors.js';
import { GIB, MIB } from '../../../config/units.js';
import { nullIfMissing, type S3Connection } from './connection.js';

/** The limit of S3. */
export const MAX_PARTS = 10_000;

const MIN_PART_BYTES = 16 * MIB;
const MAX_PART_BYTES = GIB;
/** An object may turn out this many times larger than its estimate. */
const ESTIMATE_MARGIN = 4;

/** The size of every part but the last. Cloudflare R2 refuses parts of different sizes, so it cannot grow later. */
export function partBytes(estimatedBytes: number): number {
  const needed = MIB * Math.ceil((ESTIMATE_MARGIN * estimatedBytes) / MAX_PARTS / MIB);
  return Math.min(Math.max(needed, MIN_PART_BYTES), MAX_PART_BYTES);
}

/** The fields of a request that carries `data`. */
export const payload = (data: Buffer) => ({
  Body: data,
  ContentMD5: createHash('md5').update(data).digest('base64'),
});

type UploadId = Record<'Bucket' | 'Key' | 'UploadId', string | undefined>;

/** Calls must not overlap. */
export class MultipartUpload {
  readonly #connection: S3Connection;
  readonly #action: string;
  readonly #id: UploadId;
  readonly #parts: CompletedPart[] = [];
  readonly #buffer: Buffer;
  #bufferedBytes = 0;
  #sentBytes = 0;

  private constructor(
    connection: S3Connection,
    action: string,
    id: UploadId,
    estimatedBytes: number,
  ) {
    this.#buffer = Buffer.allocUnsafe(partBytes(estimatedBytes));
    this.#connection = connection;
    this.#action = action;
    this.#id = id;
  }

  /** @param action - See `S3Connection.call`. */
  static async begin(
    connection: S3Connection,
    action: string,
    request: CreateMultipartUploadRequest,
    estimatedBytes: number,
  ): Promise<MultipartUpload> {
    const { Bucket, Key } = request;
    const { UploadId } = await connection.call(action, (s3, options) =>
      s3.createMultipartUpload(request, options),
    );
    return new MultipartUpload(connection, action, { Bucket, Key, UploadId }, estimatedBytes);
  }

  async write(bytes: Buffer): Promise<void> {
    for (let offset = 0; offset < bytes.length;) {
      if (this.#bufferedBytes === this.#buffer.length) await this.#startNextPart();
      const copied = bytes.copy(this.#buffer, this.#bufferedBytes, offset);
      this.#bufferedBytes += copied;
      offset += copied;
    }
  }

  async complete(): Promise<void> {
    await this.#sendPart();
    const { Bucket, Key } = this.#id;
    const request = { ...this.#id, MultipartUpload: { Parts: this.#parts } };
    await this.#connection.transfer(this.#action, async (s3, options) => {
      try {
        // The status 200 is sent before the outcome is known, so only the body confirms the object.
        const { ETag } = await s3.completeMultipartUpload(request, options);
        if (ETag === undefined) throw new Error('the server did not confirm the upload');
      } catch (thrown) {
        if ((thrown as Error).name !== 'NoSuchUpload') throw thrown;
        // An earlier try may have succeeded without its response.
        const stored = await s3.headObject({ Bucket, Key }, options).catch(nullIfMissing);
        if (stored?.ContentLength !== this.#sentBytes) throw thrown;
      }
    });
  }

  /** Never rejects. Parts that it fails to delete are removed with their directory. */
  async abort(): Promise<void> {
    await this.#connection
      .call(this.#action, (s3, options) => s3.abortMultipartUpload(this.#id, options))
      .catch(() => undefined);
  }

  async #startNextPart(): Promise<void> {
    await this.#sendPart();
    if (this.#parts.length === MAX_PARTS)
      throw new RkvError('LIMIT', `cannot ${this.#action}: it exceeds ${this.#sentBytes} bytes`);
  }

  async #sendPart(): Promise<void> {
    const PartNumber = this.#parts.length + 1;
    const data = this.#buffer.subarray(0, this.#bufferedBytes);
    const request = { ...this.#id, PartNumber, ...payload(data) };
    const { ETag } = await this.#connection.transfer(this.#action, (s3, options) =>
      s3.uploadPart(request, options),
    );
    this.#parts.push({ PartNumber, ETag });
    this.#sentBytes += data.length;
    this.#bufferedBytes = 0;
  }
}
