/** Chooses the `Destination` for a location on the command line. */
import { stat } from 'node:fs/promises';
import { RkvError } from '../../common/errors.js';
import type { Destination, DestinationOptions } from './destination.js';
import { DirectoryDestination } from './directory-destination.js';

/** One slash is enough, so that a mistyped URL does not become a local directory. */
const isUrl = (location: string): boolean => /^[a-z][a-z0-9+.-]+:\//i.test(location);

/** Whether `path` is a URL or an existing directory, as opposed to a backup file. */
export async function isArchiveLocation(path: string): Promise<boolean> {
  if (isUrl(path)) return true;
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
  if (location.startsWith('s3://')) {
    const { S3Destination } = await import('./s3/s3-destination.js');
    return new S3Destination(location, options);
  }
  const isFile = (await stat(location).catch(() => null))?.isDirectory() === false;
  if (isUrl(location) || isFile || location === '' || location === '-')
    throw new RkvError('USAGE', `'${location}' is neither a directory nor s3://BUCKET/PREFIX`);
  if (options.sse !== undefined || options.sseKmsKeyId !== undefined)
    throw new RkvError('USAGE', `server-side encryption needs S3, but ${location} is a directory`);
  return new DirectoryDestination(location);
}
