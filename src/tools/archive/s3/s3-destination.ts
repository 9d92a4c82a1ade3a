/** Stores an archive under a prefix in S3-compatible storage. */
import type { GetObjectCommandOutput, PutObjectRequest } from '@aws-sdk/client-s3';
import { must } from '../../../common/assert.js';
import { RkvError } from '../../../common/errors.js';
import type { Destination, DestinationOptions, StoredObject } from '../destination.js';
import { DEFAULT_LIMITS, nullIfMissing, S3Connection, statusOf } from './connection.js';
import { MultipartUpload, payload } from './multipart-upload.js';

const RANGE_BYTES = 8 * 1024 * 1024;
/** Servers disagree about the checksum that `DeleteObjects` needs, so each object gets a request. */
const CONCURRENT_DELETES = 16;

type Encryption = Pick<PutObjectRequest, 'ServerSideEncryption' | 'SSEKMSKeyId'>;

function encryptionOf({ sse, sseKmsKeyId }: DestinationOptions): Encryption {
  if (sseKmsKeyId === undefined) return { ServerSideEncryption: sse };
  if (sse === 'AES256') throw new RkvError('USAGE', '--sse-kms-key-id needs --sse aws:kms');
  return { ServerSideEncryption: 'aws:kms', SSEKMSKeyId: sseKmsKeyId };
}

/** The prefix is empty or ends with a slash. */
function parseLocation(location: string): { bucket: string; prefix: string } {
  const [bucket = '', ...rest] = location.slice('s3://'.length).split('/');
  const path = rest.filter((name) => name !== '');
  // The message omits the URL, which may contain a secret key.
  if (!/^\w[\w.-]*$/.test(bucket) || path.some((name) => /^\.\.?$|\?/.test(name)))
    throw new RkvError('USAGE', 'an S3 location must have the form s3://BUCKET/PREFIX', {
      hint: 'the server and the credentials come from AWS_ENDPOINT_URL and other AWS_ variables',
    });
  return { bucket, prefix: path.map((name) => `${name}/`).join('') };
}

async function readBody({ Body }: GetObjectCommandOutput): Promise<Buffer> {
  const bytes = await must(Body, 'a response body').transformToByteArray();
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

export class S3Destination implements Destination {
  readonly location: string;
  readonly #bucket: string;
  readonly #prefix: string;
  readonly #encryption: Encryption;
  readonly #connection: S3Connection;

  /** @throws {RkvError} `USAGE` for a malformed location, or contradictory options. */
  constructor(location: string, options: DestinationOptions, limits = DEFAULT_LIMITS) {
    const { bucket, prefix } = parseLocation(location);
    this.location = location;
    this.#bucket = bucket;
    this.#prefix = prefix;
    this.#encryption = encryptionOf(options);
    this.#connection = new S3Connection(limits);
  }

  create(name: string, data: Buffer): Promise<boolean> {
    const request = { ...this.#newObject(name), ...payload(data), IfNoneMatch: '*' };
    return this.#connection.call(`write ${this.#url(name)}`, async (s3, options) => {
      try {
        await s3.putObject(request, options);
        return true;
      } catch (thrown) {
        if (statusOf(thrown) === 412) return false;
        throw thrown;
      }
    });
  }

  async replace(name: string, data: Buffer): Promise<void> {
    const request = { ...this.#newObject(name), ...payload(data) };
    await this.#connection.call(`write ${this.#url(name)}`, (s3, options) =>
      s3.putObject(request, options),
    );
  }

  async upload<T>(
    name: string,
    fill: (write: (bytes: Buffer) => Promise<void>) => Promise<T>,
    estimatedBytes = 0,
  ): Promise<T> {
    const action = `write ${this.#url(name)}`;
    const upload = await MultipartUpload.begin(
      this.#connection,
      action,
      this.#newObject(name),
      estimatedBytes,
    );
    try {
      const result = await fill((bytes) => upload.write(bytes));
      await upload.complete();
      return result;
    } catch (thrown) {
      await upload.abort();
      throw thrown;
    }
  }

  read(name: string): Promise<Buffer | null> {
    return this.#connection.call(`read ${this.#url(name)}`, (s3, options) =>
      s3.getObject(this.#object(name), options).then(readBody, nullIfMissing),
    );
  }

  /** Reads in ranges, so that no connection waits for the consumer, and a failure repeats little. */
  async *stream(name: string): AsyncIterable<Buffer> {
    const url = this.#url(name);
    const missing = () => new RkvError('NOT_FOUND', `${url} does not exist`);
    const head = await this.#connection.call(`read ${url}`, (s3, options) =>
      s3.headObject(this.#object(name), options).catch(nullIfMissing),
    );
    if (head === null) throw missing();
    const size = must(head.ContentLength, "the object's size");
    for (let start = 0; start < size; start += RANGE_BYTES) {
      const Range = `bytes=${start}-${Math.min(start + RANGE_BYTES, size) - 1}`;
      const request = { ...this.#object(name), Range, IfMatch: head.ETag };
      const bytes = await this.#connection.transfer(`read ${url}`, (s3, options) =>
        s3.getObject(request, options).then(readBody, nullIfMissing),
      );
      if (bytes === null) throw missing();
      yield bytes;
    }
  }

  async listDirectories(): Promise<string[]> {
    return (await this.#listChildren('')).directories;
  }

  async list(directory: string): Promise<StoredObject[]> {
    return (await this.#listChildren(`${directory}/`)).objects;
  }

  async removeDirectory(directory: string, last: string): Promise<void> {
    const remove = (name: string) =>
      this.#connection.call(`delete ${this.#url(`${directory}/${name}`)}`, (s3, options) =>
        s3.deleteObject(this.#object(`${directory}/${name}`), options).catch(nullIfMissing),
      );
    const others = (await this.list(directory)).filter(({ name }) => name !== last);
    while (others.length > 0)
      await Promise.all(others.splice(0, CONCURRENT_DELETES).map(({ name }) => remove(name)));
    await this.#abortUploads(`${directory}/`);
    await remove(last);
    // Servers that are backed by a file system keep an empty directory, and list it.
    if ((await this.listDirectories()).includes(directory)) await remove('');
  }

  close(): void {
    this.#connection.close();
  }

  #url(name: string): string {
    return `s3://${this.#bucket}/${this.#prefix}${name}`;
  }

  #object(name: string) {
    return { Bucket: this.#bucket, Key: this.#prefix + name };
  }

  #newObject(name: string) {
    return { ...this.#object(name), ...this.#encryption };
  }

  async #listChildren(path: string): Promise<{ directories: string[]; objects: StoredObject[] }> {
    const prefix = this.#prefix + path;
    const request = {
      Bucket: this.#bucket,
      Prefix: prefix,
      Delimiter: '/',
      MaxKeys: this.#connection.limits.pageSize,
    };
    const directories: string[] = [];
    const objects: StoredObject[] = [];
    let token: string | undefined;
    do {
      const page = await this.#connection.call(`list ${this.#url(path)}`, (s3, options) =>
        s3.listObjectsV2({ ...request, ContinuationToken: token }, options),
      );
      for (const { Prefix = '' } of page.CommonPrefixes ?? [])
        directories.push(Prefix.slice(prefix.length, -1));
      for (const { Key = prefix, Size = 0 } of page.Contents ?? [])
        if (Key !== prefix) objects.push({ name: Key.slice(prefix.length), bytes: Size });
      token = page.IsTruncated ? page.NextContinuationToken : undefined;
    } while (token !== undefined);
    return { directories, objects };
  }

  /** A chain has one full backup, so its unfinished uploads fit in one page. */
  #abortUploads(path: string): Promise<void> {
    const { Bucket, Key: Prefix } = this.#object(path);
    const action = `delete the unfinished uploads in ${this.#url(path)}`;
    return this.#connection.call(action, async (s3, options) => {
      const { Uploads = [] } = await s3.listMultipartUploads({ Bucket, Prefix }, options);
      for (const { Key, UploadId } of Uploads)
        await s3.abortMultipartUpload({ Bucket, Key, UploadId }, options).catch(nullIfMissing);
    });
  }
}
