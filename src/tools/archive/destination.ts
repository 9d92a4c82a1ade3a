/** Where an archive is stored: a directory, or a prefix in S3-compatible storage. */

/** Server-side encryption of the objects written to S3. The default is the bucket's. */
export interface DestinationOptions {
  readonly sse?: 'AES256' | 'aws:kms' | undefined;
  /** Implies `aws:kms`. */
  readonly sseKmsKeyId?: string | undefined;
}

export interface StoredObject {
  /** Relative to the listed directory. */
  readonly name: string;
  readonly bytes: number;
}

/**
 * A store of private objects. Names are relative, and have at most one `/`. An object appears whole
 * or not at all, and is durable once its write resolves. No call hangs on a dead S3 server.
 *
 * All methods reject with an `RkvError` whose message names the location.
 */
export interface Destination {
  /** As the user wrote it, for messages. */
  readonly location: string;
  /**
   * Returns false, and changes nothing, if the object exists. Of concurrent calls, only one succeeds.
   * After a lost response, the object that exists may be this call's own.
   */
  create(name: string, data: Buffer): Promise<boolean>;
  /** Creates or overwrites an object. */
  replace(name: string, data: Buffer): Promise<void>;
  /**
   * Creates a large object in bounded memory. If `fill` rejects, so does this, and nothing remains.
   *
   * @param estimatedBytes - Its rough size. S3 needs that for an object of over 156 GiB.
   */
  upload<T>(
    name: string,
    fill: (write: (bytes: Buffer) => Promise<void>) => Promise<T>,
    estimatedBytes?: number,
  ): Promise<T>;
  /** Returns a small object, or null if it does not exist. */
  read(name: string): Promise<Buffer | null>;
  /** Reads an object of any size, however slow the consumer is. Throws `NOT_FOUND` if it does not exist. */
  stream(name: string): AsyncIterable<Buffer>;
  /** Returns the names of the top-level directories, in any order. Empty if the directory or prefix does not exist. */
  listDirectories(): Promise<string[]>;
  /** Returns the complete objects in a directory, in any order. Empty if it does not exist. */
  list(directory: string): Promise<StoredObject[]>;
  /** Deletes a directory, including unfinished uploads. The object named `last` goes after all others. */
  removeDirectory(directory: string, last: string): Promise<void>;
  /** Aborts the calls in progress, and closes any connections. */
  close(): void;
}
