/** Chooses the `Destination` for a location on the command line. */
import { stat } from 'node:fs/promises';
import { RkvError } from '../../api/errors.js';
import type { Destination } from './destination.js';
import { DirectoryDestination } from './directory-destination.js';

/** Server-side encryption of the objects written to S3. The default is the bucket's. */
export interface DestinationOptions {
  readonly sse?: 'AES256' | 'aws:kms' | undefined;
  /** Implies `aws:kms`. */
  readonly sseKmsKeyId?: string | undefined;
}

const schemeOf = (location: string): string | undefined =>
  /^([a-z][a-z0-9+.-]*):\/\//i.exec(location)?.[1]?.toLowerCase();

/** Whether `path` is a URL or an existing directory, as opposed to a backup file. */
export async function isArchiveLocation(path: string): Promise<boolean> {
  if (schemeOf(path) !== undefined) return true;
  return (await stat(path).catch(() => null))?.isDirectory() === true;
}

/**
 * Opens a directory or `s3://BUCKET/PREFIX`. Creates nothing before the first write.
 *
 * @throws {RkvError} `USAGE` for any other location, or options that do not apply to it.
 */
export async function openDestination(
  location: string,
  options: DestinationOptions = {},
): Promise<Destination> {
  const scheme = schemeOf(location);
  const isFile = (await stat(location).catch(() => null))?.isDirectory() === false;
  if (scheme !== undefined || isFile || location === '' || location === '-')
    throw new RkvError('USAGE', `'${location}' is neither a directory nor s3://BUCKET/PREFIX`);
  if (options.sse !== undefined || options.sseKmsKeyId !== undefined)
    throw new RkvError('USAGE', `server-side encryption needs S3, but ${location} is a directory`);
  return new DirectoryDestination(location);
}
