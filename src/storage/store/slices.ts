/** Maximum records per background read. Completed slices stay cached if a later one is retried. */
const SLICE_RECORDS = 1000;
/** Record sizes are unknown in advance, so the first slice is small. */
const FIRST_SLICE_RECORDS = 16;
/** A slice larger than this shrinks the next one. */
const SLICE_BYTES = 16 * 1024 * 1024;

/** Splits a background load into slices, adapting their length to the record sizes seen so far. */
class AdaptiveSlicer {
  private count = FIRST_SLICE_RECORDS;

  /** @param readSlice - Reads one slice and returns its size in bytes. */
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

const totalLength = (values: readonly (Uint8Array | undefined)[]): number =>
  values.reduce((sum, stored) => sum + (stored?.length ?? 0), 0);
