import { Archive } from './archive.js';
import { openDestination } from './open-destination.js';

/** Opens an existing archive for `use`. Throws like `openDestination` and `Archive.open`. */
export async function withArchive<T>(
  location: string,
  use: (archive: Archive) => Promise<T>,
): Promise<T> {
  const destination = await openDestination(location);
  try {
    return await use(await Archive.open(destination));
  } finally {
    destination.close();
  }
}
