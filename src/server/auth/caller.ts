/** The identity behind a request, and the authorization check that all APIs call. */

import type { NameRange } from '../../api/key-range.js';
import { DEFAULT_USER, type Grants } from '../../api/users.js';
import type { Authority, Routed } from '../../cluster/router/types.js';
import { RkvError } from '../../common/errors.js';
import { ITEMS_PER_STEP, runToEnd, type Steps } from '../../common/steps.js';
import { REDIS } from '../../kv/access/categories.js';
import { commandAccesses } from '../../kv/access/command-accesses.js';
import { type Denial, Permissions } from '../../kv/access/permissions.js';
import {
  type BatchMember,
  batchRequest,
  groupRequest,
  onceRequest,
  type Request,
  type SingleRequest,
} from '../../kv/request.js';
import { type Access, run, scanPrefix } from '../../kv/spec/access.js';

export const USER_CHANGED = new RkvError(
  'NOT_READY',
  "the user's permissions have changed; retry the request",
);

/** A `NOT_ALLOWED` error with the details that Redis's replies and ACL LOG need. */
export interface PermissionError extends RkvError {
  readonly user: string;
  readonly denial: Denial;
}

export const isPermissionError = (error: RkvError): error is PermissionError => 'denial' in error;

function* requestAccesses(request: Request): Iterable<Access> {
  if (request.kind === 'command') yield* commandAccesses(request.spec, request.args);
  else if (request.kind === 'once') {
    let isWrite = false;
    for (const access of requestAccesses(request.command)) {
      isWrite ||= access.kind === 'write';
      yield access;
    }
    // The reply is stored, which a read-only user must not be able to cause.
    if (!isWrite) yield run(REDIS.set);
  } else {
    if (request.kind === 'batch') {
      yield run(REDIS.multi, REDIS.exec);
      for (const { key } of request.watched)
        yield* [run(REDIS.watch), { kind: 'read', name: key } as const];
    }
    for (const member of request.members) yield* requestAccesses(member);
  }
}

/** Prefixes idempotency keys with the user and a NUL. Clients cannot forge that: their keys have no NUL. */
function scopeIdempotencyKeys(user: string, request: Request): Request {
  if (request.kind !== 'group') return scopeMember(user, request);
  return groupRequest(request.members.map((member) => scopeMember(user, member)));
}

function scopeMember(user: string, request: SingleRequest): SingleRequest {
  const scope = (member: BatchMember): BatchMember =>
    member.kind === 'once'
      ? onceRequest(
          Buffer.concat([Buffer.from(`${user}\0`), member.idempotencyKey]),
          member.command,
        )
      : member;
  if (request.kind !== 'batch') return scope(request);
  const { members } = request;
  return members.some(({ kind }) => kind === 'once')
    ? batchRequest(members.map(scope), request)
    : request;
}

/**
 * One version of a user, shared by all clients that logged in with the same password. Any change to
 * the user revokes it, after which it allows nothing.
 */
export class Caller implements Authority {
  readonly user: string;
  readonly #permissions: Permissions;
  readonly #listeners = new Set<() => void>();
  /** The outcomes of checking large requests, which are checked again just before they run. */
  readonly #verdicts = new WeakMap<Request, RkvError | null>();
  #rejection: RkvError | null;
  /** While set, every access fails with this error, although the caller counts as logged in. */
  suspension: RkvError | null = null;
  /** The next version of the user, if that has the same permissions. */
  #successor: Caller | null = null;

  /** @param rejection - Set for a client that has not logged in. Every check then returns it. */
  constructor(user: string, grants: Grants, rejection: RkvError | null = null) {
    this.user = user;
    this.#permissions = new Permissions(grants);
    this.#rejection = rejection;
  }

  get isAuthenticated(): boolean {
    return this.#rejection === null;
  }

  get isUnrestricted(): boolean {
    return this.#rejection === null && this.suspension === null && this.#permissions.isUnrestricted;
  }

  /** Returns `UNAUTHENTICATED`, `NOT_ALLOWED` or `NOT_READY`, or null if all accesses are allowed. */
  check(accesses: readonly Access[]): RkvError | null {
    const suspension = accesses.length > 0 ? this.suspension : null;
    return this.#rejection ?? suspension ?? this.#toError(this.#permissions.findDenied(accesses));
  }

  /** Whether a key pattern lets the user read this key, with any command. */
  mayReadKey(name: Uint8Array): boolean {
    if (this.#rejection !== null || this.suspension !== null) return false;
    return this.isUnrestricted || this.#permissions.findDenied([{ kind: 'read', name }]) === null;
  }

  #toError(denial: Denial | null): PermissionError | null {
    if (denial === null) return null;
    const { user } = this;
    const message = `user '${user}' has no permission to ${denial.action}`;
    return Object.assign(new RkvError('NOT_ALLOWED', message), { user, denial });
  }

  /** Like `check`, for a validated request. Route the request through `scope` afterwards. */
  checkRequest(request: Request): RkvError | null {
    return this.isUnrestricted ? null : runToEnd(this.checkRequestInSteps(request));
  }

  /** Like `checkRequest`, for a request that may be large. */
  *checkRequestInSteps(request: Request): Steps<RkvError | null> {
    if (this.#rejection !== null || this.isUnrestricted) return this.#rejection;
    if (this.suspension !== null) return this.suspension;
    const isLarge = request.argumentCount > ITEMS_PER_STEP;
    const verdict = isLarge ? this.#verdicts.get(request) : undefined;
    if (verdict !== undefined) return verdict;
    const denial = this.#toError(
      yield* this.#permissions.findDeniedInSteps(requestAccesses(request)),
    );
    if (isLarge) this.#verdicts.set(request, denial);
    return this.#rejection ?? denial;
  }

  /** Throws the error of `check`, unless the user may GET the key, or SCAN and GET the prefix. */
  requireRead(target: { readonly key: Uint8Array } | { readonly prefix: Uint8Array }): void {
    const error = this.check(
      'key' in target
        ? [run(REDIS.get), { kind: 'read', name: target.key }]
        : [run(REDIS.scan, REDIS.get), scanPrefix(target.prefix)],
    );
    if (error !== null) throw error;
  }

  /** Confines a request to the user's script permissions, idempotency keys and quotas. */
  scope(routed: Routed): Routed {
    const { work, requestId, read, deadline, onAudit, onLong, requester, openSink, trace } = routed;
    const user = this.user === DEFAULT_USER ? undefined : this.user;
    const { isUnrestricted, encoded } = this.#permissions;
    // Listing the fields is faster than a spread, and every request passes through here.
    return {
      work: user === undefined ? work : scopeIdempotencyKeys(user, work),
      requestId,
      read,
      pinnedReplica: routed.pinnedReplica,
      onLocalRead: routed.onLocalRead,
      deadline,
      onAudit,
      onLong,
      onLongCommand: routed.onLongCommand,
      requester,
      openSink,
      trace,
      user,
      scriptPermissions: isUnrestricted ? undefined : encoded,
      authority: this,
    };
  }

  recheck(): RkvError | null {
    return this.#successor === null ? this.#rejection : this.#successor.recheck();
  }

  widen(range: NameRange): NameRange {
    return this.#permissions.widen(range);
  }

  /** Returns a function that removes the listener. */
  onRevoked(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** @param next - The same login's new caller. Admitted requests continue if its permissions are equal. */
  revoke(next?: Caller): void {
    if (next?.isAuthenticated && next.#permissions.encoded.equals(this.#permissions.encoded))
      this.#successor = next;
    this.#rejection = USER_CHANGED;
    for (const listener of [...this.#listeners]) listener();
    this.#listeners.clear();
  }
}
