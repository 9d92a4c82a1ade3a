/** Rows of one read in the background: what has come stays, whatever becomes of the rest. */
const SLICE_ROWS = 1000;
/** Nobody knows how large a row is before it is read: the first slice is a small one. */
const FIRST_ROWS = 16;
/** Of stored rows; with more in one slice the next one is smaller. */
const SLICE_BYTES = 16 * 1024 * 1024;

/** What one load has learnt of its rows. */
export class Slices {
  private count = FIRST_ROWS;

  /** `readSlice` tells how many bytes the store gave. */
  async read<Row>(
    rows: readonly Row[],
    readSlice: (slice: readonly Row[]) => Promise<number>,
  ): Promise<void> {
    for (let at = 0; at < rows.length; ) {
      const slice = rows.slice(at, at + this.count);
      at += slice.length;
      const isLarge = (await readSlice(slice)) > SLICE_BYTES;
      this.count = isLarge ? Math.ceil(this.count / 8) : Math.min(4 * this.count, SLICE_ROWS);
    }
  }
}

export const bytesOf = (values: readonly (Uint8Array | undefined)[]): number =>
  values.reduce((sum, stored) => sum + (stored?.length ?? 0), 0);
