/**
 * Uploads an object of unknown size, with one part in memory. The SDK's `Upload` has a fixed part
 * size, which caps the object's, and gives up after an outage of a second.
 */
import { createHash } from 'node:crypto';
import type { CompletedPart, CreateMultipartUploadRequest } from '@aws-sdk/client-s3';
import { RkvError } from '../../../common/errors.js';
import { nullIfMissing, type S3Connection } from './connection.js';

/** The limit of S3. */
export const MAX_PARTS = 10_000;

/**
 * The size of a part, counted from 0. The first 4,000 have 16 MiB. The size then doubles every 1,000
 * parts, up to 1 GiB, so that an object can reach 2 TB.
 */
export const partBytes = (index: number): number =>
  16 * 1024 * 1024 * 2 ** Math.max(0, Math.floor(index / 1000) - 3);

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
  #buffer = Buffer.allocUnsafe(partBytes(0));
  #bufferedBytes = 0;
  #sentBytes = 0;

  private constructor(connection: S3Connection, action: string, id: UploadId) {
    this.#connection = connection;
    this.#action = action;
    this.#id = id;
  }

  /** @param action - See `S3Connection.call`. */
  static async begin(
    connection: S3Connection,
    action: string,
    request: CreateMultipartUploadRequest,
  ): Promise<MultipartUpload> {
    const { Bucket, Key } = request;
    const { UploadId } = await connection.call(action, (s3, options) =>
      s3.createMultipartUpload(request, options),
    );
    return new MultipartUpload(connection, action, { Bucket, Key, UploadId });
  }

  async write(bytes: Buffer): Promise<void> {
    for (let offset = 0; offset < bytes.length; ) {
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
        await s3.completeMultipartUpload(request, options);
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
    const bytes = partBytes(this.#parts.length);
    if (bytes !== this.#buffer.length) this.#buffer = Buffer.allocUnsafe(bytes);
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
