/** An asynchronous in-memory benchmark target with fault injection. */

import type { Reply } from '../../../src/api/reply.js';
import type { Command } from '../../../src/api/request.js';
import { toByteKey } from '../../../src/common/bytes.js';
import type { RkvError } from '../../../src/common/errors.js';
import type { Target } from '../../../src/test-tools/bench/load.js';

export class MemoryTarget implements Target {
  readonly data = new Map<string, Uint8Array>();
  submitted = 0;
  inFlight = 0;
  maxInFlight = 0;
  /** Current and peak number of deletions in flight. */
  deletions = 0;
  maxDeletions = 0;
  /** If set, every request fails with this error. */
  failWith: RkvError | null = null;
  /** Errors to return for the next requests, in order. */
  readonly nextErrors: RkvError[] = [];
  /** Silently drops every nth write; 0 drops none. */
  loseEvery = 0;
  #writes = 0;

  submit({ name, args }: Command, done: Parameters<Target['submit']>[1]): void {
    this.submitted += 1;
    this.inFlight += 1;
    this.maxInFlight = Math.max(this.maxInFlight, this.inFlight);
    const deletes = name === 'del' ? 1 : 0;
    this.deletions += deletes;
    this.maxDeletions = Math.max(this.maxDeletions, this.deletions);
    setImmediate(() => {
      this.inFlight -= 1;
      this.deletions -= deletes;
      done(this.failWith ?? this.nextErrors.shift() ?? this.#run(name, args));
    });
  }

  #run(name: string, args: readonly Uint8Array[]): Reply {
    const key = toByteKey(args[0] as Uint8Array);
    if (name === 'get') {
      const found = this.data.get(key);
      if (found === undefined) return null;
      return found;
    }
    if (name === 'del') {
      for (const arg of args) this.data.delete(toByteKey(arg));
      return args.length;
    }
    this.#writes += 1;
    if (this.loseEvery === 0 || this.#writes % this.loseEvery !== 0) {
      this.data.set(key, args[1] as Uint8Array);
    }
    return 'OK';
  }
}
