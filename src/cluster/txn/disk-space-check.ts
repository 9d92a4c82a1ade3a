/**
 * Decides whether the disks of an attempt's shards have room for its writes. No I/O.
 *
 * The decision must come before the prepare, which has to succeed however full a disk is. For most
 * commands, such as MSET, it is known in advance that they add data, and a shard that is low on space
 * refuses their locks. Two cases can be decided only after the handler has run:
 *
 * - A script may add data or free it. It gets its locks, and is judged by its writes.
 * - A long command may write more than a disk can take, even if that disk is not low yet.
 *
 * For these, the leaders report their disk space with the locks. `src/kv/growth.ts` has the rules.
 */

import { must } from '../../common/assert.js';
import { RkvError } from '../../common/errors.js';
import {
  type BucketGrowth,
  type Growth,
  isJudgedByWrites,
  isNetGrowth,
  neededDiskBytes,
  needsDiskSpace,
} from '../../kv/growth.js';
import type { BucketItem, OperationResults } from '../../kv/operation.js';
import type { Request } from '../../kv/request.js';
import type { Routing } from '../router/routing-table.js';
import { diskFullError } from '../router/shard-request.js';

type DiskSpace = NonNullable<OperationResults['lock']['disk']>;

const MIB = 1024 * 1024;

export class DiskSpaceCheck {
  /** Whether a shard that is low on space must refuse the attempt's locks. */
  readonly refusesLocksIfLow: boolean;
  readonly #isJudgedByWrites: boolean;
  /** By bucket, what its leader has reported. Null if none has, which is the usual case. */
  #disks: Map<number, DiskSpace> | null = null;
  #needsSpace = false;

  constructor(work: Request) {
    this.#isJudgedByWrites = isJudgedByWrites(work);
    this.refusesLocksIfLow = needsDiskSpace(work);
  }

  /** Whether `check` has found that the writes need disk space. Pure removals need none. */
  get needsSpace(): boolean {
    return this.#needsSpace;
  }

  /** Records the disk space that the leader of these items' buckets has reported. */
  onReport(items: readonly BucketItem[], disk: DiskSpace): void {
    this.#disks ??= new Map();
    for (const { bucket } of items) this.#disks.set(bucket, disk);
  }

  /**
   * @param measure - Measures the attempt's writes. It is called only if some leader has reported.
   * @returns A `FULL` error if scripts add more than they free in the shards that are low on space, or if
   *   the writes do not fit. Otherwise null.
   */
  check(measure: () => Growth, routing: Routing): RkvError | null {
    const disks = this.#disks;
    if (disks === null) return null;
    const growth = measure().filter(({ bucket }) => disks.has(bucket));
    const diskOf = ({ bucket }: BucketGrowth) => must(disks.get(bucket), "a bucket's disk space");
    const low = growth.filter((each) => diskOf(each).isLow);
    // The shards may all be on the same nodes, so each one must have room for all the writes.
    const neededBytes = neededDiskBytes(growth);
    this.#needsSpace = neededBytes > 0;
    const spareBytes = Math.min(...growth.map((each) => diskOf(each).spareBytes));
    if (this.#isJudgedByWrites && isNetGrowth(low))
      return diskFullError(routing, must(low[0], 'a written bucket').bucket);
    if (neededBytes > spareBytes) {
      const [needed, spare] = [neededBytes, spareBytes].map((bytes) => Math.ceil(bytes / MIB));
      const message = `the write needs ${needed} MiB of disk space, but only ${spare} MiB can be spared`;
      return new RkvError('FULL', message, { hint: 'rkv status' });
    }
    return null;
  }
}
