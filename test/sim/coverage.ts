/** Named counters of the events seen in a simulation. */
export class Coverage {
  readonly counts = new Map<string, number>();
  /** Cache of counter names, to avoid string concatenation on hot paths. */
  readonly #rows = new Map<string, Map<string, string>>();

  hit(row: string, times = 1): void {
    this.counts.set(row, (this.counts.get(row) ?? 0) + times);
  }

  /** Increments the counter `category: kind`. Use for frequent events. */
  hitKind(of: string, kind: string): void {
    let rows = this.#rows.get(of);
    if (rows === undefined) {
      rows = new Map();
      this.#rows.set(of, rows);
    }
    let row = rows.get(kind);
    if (row === undefined) {
      row = `${of}: ${kind}`;
      rows.set(kind, row);
    }
    this.hit(row);
  }

  of(row: string): number {
    return this.counts.get(row) ?? 0;
  }

  add(other: Iterable<readonly [string, number]>): void {
    for (const [row, count] of other) this.hit(row, count);
  }
}
