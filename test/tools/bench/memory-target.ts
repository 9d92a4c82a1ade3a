/** An asynchronous in-memory benchmark target with fault injection. */
import { toByteKey } from '../../../src/common/bytes.js';
import { commandCode } from '../../../src/common/commands/table.js';
import type { RkvError } from '../../../src/common/errors.js';
import { revision } from '../../../src/common/ids.js';
import type { Reply } from '../../../src/common/reply.js';
import type { Command } from '../../../src/common/request.js';
import type { Target } from '../../../src/tools/bench/types.js';

export class MemoryTarget implements Target {
  readonly data = new Map<string, Uint8Array>();
  submitted = 0;
  onTheWay = 0;
  most = 0;
  /** Current and peak number of deletions in flight. */
  deletions = 0;
  mostDeletions = 0;
  /** If set, every request fails with this error. */
  failWith: RkvError | null = null;
  /** Errors to return for the next requests, in order. */
  readonly hiccups: RkvError[] = [];
  /** Silently drops every nth write; 0 drops none. */
  loseEvery = 0;
  #writes = 0;

  submit({ code, args }: Command, done: Parameters<Target['submit']>[1]): void {
    this.submitted += 1;
    this.onTheWay += 1;
    this.most = Math.max(this.most, this.onTheWay);
    const deletes = code === commandCode('mdel') ? 1 : 0;
    this.deletions += deletes;
    this.mostDeletions = Math.max(this.mostDeletions, this.deletions);
    setImmediate(() => {
      this.onTheWay -= 1;
      this.deletions -= deletes;
      done(this.failWith ?? this.hiccups.shift() ?? this.#run(code, args));
    });
  }

  #run(code: number, args: readonly Uint8Array[]): Reply {
    const key = toByteKey(args[0] as Uint8Array);
    if (code === commandCode('get')) {
      const found = this.data.get(key);
      if (found === undefined) return { kind: 'null' };
      return { kind: 'item', value: found, revision: revision(1), expiresAt: null };
    }
    if (code === commandCode('mdel')) {
      for (const one of args) this.data.delete(toByteKey(one));
      return { kind: 'integer', value: BigInt(args.length) };
    }
    this.#writes += 1;
    if (this.loseEvery === 0 || this.#writes % this.loseEvery !== 0) {
      this.data.set(key, args[1] as Uint8Array);
    }
    return { kind: 'written', applied: true, revision: revision(1), previous: null };
  }
}
