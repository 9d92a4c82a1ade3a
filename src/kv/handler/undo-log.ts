/** The actions that roll back one nested command. */
export class UndoLog {
  /** Null until the first write. Most of a script's commands only read. */
  #actions: Map<object, () => void> | null = null;

  has(owner: object): boolean {
    return this.#actions?.has(owner) ?? false;
  }

  /**
   * @param owner - An object whose whole state the action restores. Only its first action is kept, so
   *   that a script that overwrites a key in a loop does not keep every value alive.
   */
  push(undo: () => void, owner: object = undo): void {
    this.#actions ??= new Map();
    if (!this.#actions.has(owner)) this.#actions.set(owner, undo);
  }

  /** Passes the actions of a successful command to the command that called it. */
  mergeInto(outer: UndoLog): void {
    if (this.#actions === null) return;
    for (const [owner, undo] of this.#actions) outer.push(undo, owner);
  }

  rollBack(): void {
    if (this.#actions === null) return;
    for (const undo of [...this.#actions.values()].reverse()) undo();
  }
}
