/**
 * Thrown for an entry written by a newer version of rkv. The replica must stop: skipping the entry
 * would make it diverge from its peers.
 */
export class UnknownEntryError extends Error {
  override readonly name = 'UnknownEntryError';

  constructor(detail: string) {
    super(`log entry was written by a newer rkv (unknown ${detail}); upgrade this node`);
  }
}

/** The entry's header shows that this build is too old, which rules out a bug in its encoder. */
export class EntryVersionError extends UnknownEntryError {}
