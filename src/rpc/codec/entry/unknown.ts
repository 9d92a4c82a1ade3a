/**
 * Thrown for an entry written by a newer version of rkv. The replica must stop: skipping the entry
 * would make it diverge from its peers.
 */
export class UnknownEntry extends Error {
  override readonly name = 'UnknownEntryError';

  constructor(what: string) {
    super(`log entry was written by a newer rkv (unknown ${what}); upgrade this node`);
  }
}
