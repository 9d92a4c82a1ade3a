/** Named counters of the events seen in a simulation. */
export class Coverage {
  readonly counts = new Map<string, number>();
  /** Cache of counter names, to avoid string concatenation on hot paths. */
  readonly #names = new Map<string, Map<string, string>>();

  hit(name: string, times = 1): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + times);
  }

  /** Increments the counter `category: kind`. Use for frequent events. */
  hitKind(category: string, kind: string): void {
    let names = this.#names.get(category);
    if (names === undefined) {
      names = new Map();
      this.#names.set(category, names);
    }
    let name = names.get(kind);
    if (name === undefined) {
      name = `${category}: ${kind}`;
      names.set(kind, name);
    }
    this.hit(name);
  }

  get(name: string): number {
    return this.counts.get(name) ?? 0;
  }

  add(other: Iterable<readonly [string, number]>): void {
    for (const [name, count] of other) this.hit(name, count);
  }
}
