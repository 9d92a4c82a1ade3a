/**
 * Combines requests that are queued for the same keys into one transaction. Hot keys then cost one
 * round of locks per group instead of one per request.
 */

import { RkvError } from '../../common/errors.js';
import { NameMap, NameSet } from '../../common/map-key.js';
import { fromRecorded, type GroupResult, isGroupResult, type Result } from '../../common/reply.js';
import type { RequestId } from '../../common/request.js';
import type { KeyId } from '../../kv/locks/intent.js';
import {
  type GroupMember,
  type GroupRequest,
  groupRequest,
  namedKeys,
  type Request,
} from '../../kv/request.js';
import type { Routed } from '../router/types.js';

/** Generous, because every call of a script counts its source. */
const MAX_BYTES = 4 * 1024 * 1024;
const MAX_ARGUMENTS = 4096;

/** A member that is deduplicated in its own primary bucket. */
export interface MemberId {
  readonly index: number;
  readonly requestId: RequestId;
  readonly bucket: number;
}

/**
 * A request's result, or why it has not run: the group committed a prefix that ends before it, or the
 * group has durably aborted and the request must run alone.
 */
type MemberOutcome = Promise<Result | 'not-reached' | 'aborted'>;

interface Member extends Pick<Routed, 'work' | 'requestId'> {
  readonly resolve: (outcome: Awaited<MemberOutcome>) => void;
  readonly reject: (error: unknown) => void;
}

/** A request with an ID needs a key in its primary bucket, and a single result to store there. */
export function isGroupable(request: Routed & { readonly mayBeApplied?: boolean }): boolean {
  const { work, requestId, mayBeApplied } = request;
  // A group has its own ID, under which the earlier attempt's reply would not be found.
  if (mayBeApplied) return false;
  if (work.bytes > MAX_BYTES / 2 || work.argumentCount > MAX_ARGUMENTS / 2) return false;
  return requestId === null || (work.kind !== 'group' && !namedKeys(work).next().done);
}

const membersOf = (request: Request): readonly GroupMember[] =>
  request.kind === 'group' ? request.members : [request];

const isSameRequest = (a: RequestId, b: RequestId | null): boolean =>
  a.sequence === b?.sequence && a.session === b.session;

export class Group {
  readonly keys = new NameSet();
  readonly #first: Routed;
  readonly #firstOutcome: MemberOutcome;
  readonly #members: Member[] = [];
  #bytes = 0;
  #argumentCount = 0;

  constructor(first: Routed) {
    this.#first = first;
    this.#firstOutcome = this.add(first);
  }

  /** The group runs until its first member's deadline, and its reply counts against that member's user. */
  accepts({ work, requestId, deadline, user }: Routed): boolean {
    return (
      user === this.#first.user &&
      deadline >= this.#first.deadline &&
      this.#bytes + work.bytes <= MAX_BYTES &&
      this.#argumentCount + work.argumentCount <= MAX_ARGUMENTS &&
      // A client's retry can arrive while its first try is still queued.
      (requestId === null ||
        !this.#members.some((member) => isSameRequest(requestId, member.requestId)))
    );
  }

  add({ work, requestId }: Routed): MemberOutcome {
    this.#bytes += work.bytes;
    this.#argumentCount += work.argumentCount;
    return new Promise((resolve, reject) =>
      this.#members.push({ work, requestId, resolve, reject }),
    );
  }

  /** Runs a closed group, and returns its first member's outcome. That member does not run if it is alone. */
  async run(
    execute: (group: GroupRequest, memberIds: readonly MemberId[]) => Promise<Result>,
  ): MemberOutcome {
    const members = this.#members;
    if (members.length === 1) return 'not-reached';
    const all: GroupMember[] = [];
    const memberIds: MemberId[] = [];
    for (const { work, requestId } of members) {
      if (requestId !== null)
        memberIds.push({ index: all.length, requestId, bucket: work.primaryBucket });
      all.push(...membersOf(work));
    }
    try {
      const result = await execute(groupRequest(all), memberIds);
      if (!isGroupResult(result)) for (const { resolve } of members) resolve('aborted');
      else this.#distribute(result);
    } catch (error) {
      const isRefused = error instanceof RkvError && error.kind === 'refused';
      for (const { resolve, reject } of members) {
        if (isRefused) resolve('aborted');
        else reject(error);
      }
    }
    return this.#firstOutcome;
  }

  #distribute({ memberResults }: GroupResult): void {
    let end = 0;
    for (const { work, resolve } of this.#members) {
      const start = end;
      end += membersOf(work).length;
      const own = memberResults.slice(start, end);
      if (own[0] === undefined) resolve('not-reached');
      else resolve(work.kind === 'group' ? { memberResults: own } : fromRecorded(own[0]));
    }
  }
}

/** The groups whose first members are still queued, by key. */
export class OpenGroups {
  readonly #byKey = new NameMap<Group>();

  /** Returns null if no group can take the request. */
  join(request: Routed, keys: readonly KeyId[]): MemberOutcome | null {
    const group = keys.map((key) => this.#byKey.get(key)).find((open) => open !== undefined);
    if (!group?.accepts(request) || !isGroupable(request)) return null;
    this.#index(group, keys);
    return group.add(request);
  }

  open(first: Routed, keys: readonly KeyId[]): Group | null {
    if (!isGroupable(first)) return null;
    const group = new Group(first);
    this.#index(group, keys);
    return group;
  }

  close(group: Group): void {
    for (const key of group.keys) if (this.#byKey.get(key) === group) this.#byKey.delete(key);
  }

  #index(group: Group, keys: readonly KeyId[]): void {
    for (const key of keys) {
      group.keys.add(key);
      this.#byKey.set(key, group);
    }
  }
}
