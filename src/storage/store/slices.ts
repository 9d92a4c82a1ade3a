/** Rows of one read in the background: what has come stays, whatever becomes of the rest. */
const SLICE_RECORDS = 1000;
/** Nobody knows how large a row is before it is read: the first slice is a small one. */
const FIRST_SLICE_RECORDS = 16;
/** Of stored rows; with more in one slice the next one is smaller. */
const SLICE_BYTES = 16 * 1024 * 1024;

/** What one load has learnt of its rows. */
export class AdaptiveSlicer {
  private count = FIRST_SLICE_RECORDS;

  /** `readSlice` tells how many bytes the store gave. */
  async read<Item>(
    items: readonly Item[],
    readSlice: (slice: readonly Item[]) => Promise<number>,
  ): Promise<void> {
    for (let at = 0; at < items.length; ) {
      const slice = items.slice(at, at + this.count);
      at += slice.length;
      const isLarge = (await readSlice(slice)) > SLICE_BYTES;
      this.count = isLarge ? Math.ceil(this.count / 8) : Math.min(4 * this.count, SLICE_RECORDS);
    }
  }
}

export const totalLength = (values: readonly (Uint8Array | undefined)[]): number =>
  values.reduce((sum, stored) => sum + (stored?.length ?? 0), 0);
