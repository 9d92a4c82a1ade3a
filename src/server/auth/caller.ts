/** The identity behind a request, and the authorization check that all APIs call. */

import type { Routed } from '../../cluster/router/types.js';
import { RkvError } from '../../common/errors.js';
import { newStepBudget, type StepBudget } from '../../common/glob.js';
import { ITEMS_PER_STEP, runToEnd, type Steps } from '../../common/steps.js';
import { DEFAULT_USER, type Grants } from '../../common/users.js';
import { type Access, scanPrefix } from '../../kv/access/access.js';
import { commandAccesses } from '../../kv/access/command-accesses.js';
import { Permissions } from '../../kv/access/permissions.js';
import {
  type BatchMember,
  batchRequest,
  type GroupMember,
  groupRequest,
  onceRequest,
  type Request,
} from '../../kv/request.js';

const CHANGED = new RkvError('NOT_READY', "the user's permissions have changed; retry the request");
const LOG_ENTRY: readonly Access[] = [{ kind: 'log-entry' }];

function* requestAccesses(request: Request): Iterable<Access> {
  if (request.kind === 'once') {
    yield* requestAccesses(request.command);
    yield { kind: 'idempotency-key' };
  } else if (request.kind !== 'command') {
    if (request.kind === 'batch')
      for (const { key } of request.watched) yield { kind: 'read', name: key };
    for (const member of request.members) yield* requestAccesses(member);
  } else yield* commandAccesses(request.spec, request.args);
}

/** Clients cannot forge the result, because their idempotency keys contain no NUL. */
function scopeIdempotencyKeys(user: string, request: Request): Request {
  if (request.kind !== 'group') return scopeMember(user, request);
  return groupRequest(request.members.map((member) => scopeMember(user, member)));
}

function scopeMember(user: string, request: GroupMember): GroupMember {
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
export class Caller {
  readonly user: string;
  readonly #permissions: Permissions;
  readonly #listeners = new Set<() => void>();
  /** The outcomes of checking large requests, which are checked again just before they run. */
  readonly #verdicts = new WeakMap<Request, RkvError | null>();
  #rejection: RkvError | null;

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
    return this.#rejection === null && this.#permissions.isUnrestricted;
  }

  /** Returns `UNAUTHENTICATED`, `NOT_ALLOWED` or `NOT_READY`, or null if all accesses are allowed. */
  check(accesses: readonly Access[], budget?: StepBudget): RkvError | null {
    if (this.#rejection !== null) return this.#rejection;
    const denied = this.#permissions.findDenied(accesses, budget);
    return denied === null
      ? null
      : new RkvError('NOT_ALLOWED', `user '${this.user}' has no permission to ${denied}`);
  }

  /** Like `check`, for a validated request. Route the request through `scope` afterwards. */
  checkRequest(request: Request): RkvError | null {
    return this.isUnrestricted ? null : runToEnd(this.checkRequestInSteps(request));
  }

  /** Like `checkRequest`, for a request that may be large. */
  *checkRequestInSteps(request: Request): Steps<RkvError | null> {
    if (this.#rejection !== null || this.isUnrestricted) return this.#rejection;
    const isLarge = request.argumentCount > ITEMS_PER_STEP;
    const verdict = isLarge ? this.#verdicts.get(request) : undefined;
    if (verdict !== undefined) return verdict;
    const budget = newStepBudget();
    let denial: RkvError | null = null;
    let batch: Access[] = [];
    for (const access of requestAccesses(request)) {
      if (batch.length === ITEMS_PER_STEP) {
        denial = this.check(batch, budget);
        if (denial !== null) break;
        batch = [];
        yield;
      }
      batch.push(access);
    }
    // A write reaches a shard's log even if it touches no key, as an empty EXEC does.
    if (batch.length === 0 && request.isWrite) return this.check(LOG_ENTRY);
    denial ??= this.check(batch, budget);
    if (isLarge) this.#verdicts.set(request, denial);
    return this.#rejection ?? denial;
  }

  /** Throws the error of `check`. */
  requireRead(target: { readonly key: Uint8Array } | { readonly prefix: Uint8Array }): void {
    const error = this.check([
      'key' in target ? { kind: 'read', name: target.key } : scanPrefix(target.prefix),
    ]);
    if (error !== null) throw error;
  }

  /** Confines a request to the user's script permissions, idempotency keys and quotas. */
  scope(request: Routed): Routed {
    const { user } = this;
    const { isUnrestricted, encoded } = this.#permissions;
    const scoped =
      user === DEFAULT_USER
        ? request
        : { ...request, user, work: scopeIdempotencyKeys(user, request.work) };
    return isUnrestricted ? scoped : { ...scoped, scriptPermissions: encoded };
  }

  /** Returns a function that removes the listener. */
  onRevoked(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  revoke(): void {
    this.#rejection = CHANGED;
    for (const listener of [...this.#listeners]) listener();
    this.#listeners.clear();
  }
}
