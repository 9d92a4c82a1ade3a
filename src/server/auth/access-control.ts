/**
 * A node's view of the users: logins, revocation and the audit log. See
 * docs/internals/connections.md#authorization.
 */

import { createHmac, randomBytes } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { LRUCache } from 'lru-cache';
import { type CommandRuleCheck, isAdministrator } from '../../api/acl-rules.js';
import { parseAuditPayload } from '../../api/reply.js';
import { DEFAULT_USER, NO_GRANTS, type UserRecord } from '../../api/users.js';
import type { UserTable } from '../../cluster/metadata/cluster-metadata.js';
import type { Requester, Routed } from '../../cluster/router/types.js';
import { type Clock, sleep } from '../../common/clock.js';
import { RkvError, toRkvError } from '../../common/errors.js';
import type { Logger } from '../../common/logging/logger.js';
import { RateLimitedLog, stripPort } from '../../common/logging/rate-limited-log.js';
import type { Request } from '../../kv/request.js';
import { auditTarget, commandTarget } from './audit-target.js';
import { Caller } from './caller.js';
import { LoginQueue } from './login-queue.js';
import { DUMMY_HASH, PasswordHasher, tooManyLogins } from './passwords.js';
import { ADMIN_COMMANDS, adminCommandsIn, INSPECTION_CALLS } from './rules.js';
import { IMPLICIT_USER, UserService, type UserStore } from './user-service.js';

export interface Credentials {
  readonly user: string;
  readonly password: Uint8Array;
}

/** Parses an `Authorization` header with the Basic scheme (RFC 7617), or returns null. */
export function parseBasicAuth(header: unknown): Credentials | null {
  if (typeof header !== 'string' || !/^basic /i.test(header)) return null;
  const token = header.slice('basic '.length).trim();
  const bytes = Buffer.from(token, 'base64');
  // The decoder skips whatever is not base64, so a token with more text in it would log in too.
  const spellings = [bytes.toString('base64'), bytes.toString('base64url')];
  const unpadded = (text: string): string => text.replace(/={1,2}$/, '');
  if (!spellings.map(unpadded).includes(unpadded(token))) return null;
  const colon = bytes.indexOf(':');
  if (colon < 0) return null;
  return {
    user: bytes.toString('latin1', 0, colon) || DEFAULT_USER,
    password: bytes.subarray(colon + 1),
  };
}

interface AccessControlDeps {
  readonly clock: Clock;
  readonly logger: Pick<Logger, 'info' | 'warn'>;
  readonly store: UserStore;
  readonly checkCommandRule: CommandRuleCheck;
  /** Whether the cluster has or will have users, even if the local metadata shows none yet. */
  readonly expectsUsers: boolean;
  /** Whether the first user may have been created while this node was down. */
  readonly mayHaveMissedUsers?: boolean;
  /** Called for each new version of the users, after the revocations. */
  readonly onChanged?: () => void;
}

/** The password with which a user logged in. The hash is empty for a user that needs none. */
interface Login {
  readonly user: string;
  readonly hash: string;
}

/** An HTTP or gRPC connection, on which every request carries the password. */
export interface LoginCache {
  /** The last login. Reusing it keeps other clients' logins from delaying each request. */
  login: { readonly header: unknown; readonly caller: Caller } | null;
}

export const FAILED_LOGIN_DELAY_MS = 250;
/**
 * A repeated wrong password waits `stepMs` longer for each other one that is waiting. Clients that
 * were refused together would reconnect together, and their TLS handshakes would delay other logins.
 * The maximum is below the usual timeouts of clients, so that they still report the real error.
 */
const REPEAT_DELAY = { stepMs: 10, maxMs: 1500 };
const MAX_CACHED_PASSWORDS = 10_000;
/** Without a quorum, a login continues with the local copy of the users after this time. */
const REFRESH_TIMEOUT_MS = 500;
/** How long a client waits for a restarted node to learn whether there are users. An election fits. */
const CATCH_UP_WAIT_MS = 5000;

const rejectedCaller = (error: RkvError): Caller => new Caller(DEFAULT_USER, NO_GRANTS, error);

export const NOT_LOGGED_IN = rejectedCaller(
  new RkvError('UNAUTHENTICATED', 'this cluster requires a user name and password'),
);
const WRONG_PASSWORD = rejectedCaller(
  new RkvError('UNAUTHENTICATED', 'wrong user name or password, or the user is disabled'),
);
const NOT_LOADED = rejectedCaller(
  new RkvError('NOT_READY', 'this node has not loaded the users yet'),
);
const NOT_CAUGHT_UP = rejectedCaller(
  new RkvError(
    'NOT_READY',
    'this node has restarted, and needs a quorum to learn whether the cluster has users',
  ),
);

export class AccessControl {
  readonly users: UserService;
  readonly #deps: AccessControlDeps;
  readonly #hasher = new PasswordHasher();
  readonly #warnings: RateLimitedLog;
  #version = 0;
  #records = new Map<string, UserRecord>();
  /** False from a restart until a quorum confirms the users, since some may have been revoked. */
  #isConfirmed: boolean;
  /** By user name, then by password hash. */
  readonly #callers = new Map<string, Map<string, Caller>>();
  readonly #logins = new WeakMap<Caller, Login>();
  /** Maps a keyed digest of correct credentials to the hash that they matched. */
  readonly #verified = new LRUCache<string, string>({ max: MAX_CACHED_PASSWORDS });
  /**
   * Maps `host digest` of wrong credentials to the version of the users that rejected them. Any
   * change outdates all entries, since timing would otherwise reveal the changed user's name.
   */
  readonly #rejected = new LRUCache<string, number>({ max: MAX_CACHED_PASSWORDS });
  #delayedRepeats = 0;
  #runningRefresh: Promise<unknown> = Promise.resolve();
  #nextRefresh: Promise<unknown> | null = null;
  readonly #digestKey = randomBytes(32);
  readonly #queue = new LoginQueue();
  /** Running password checks, by digest. */
  readonly #pending = new Map<string, Promise<Caller>>();
  /** Resumes the clients in `whenDecided`. */
  readonly #waiting = new Set<() => void>();
  /** Makes the calls in `INSPECTION_CALLS` while `isUndecided`, and is suspended until that ends. */
  readonly #inspector = new Caller(DEFAULT_USER, IMPLICIT_USER);

  constructor(deps: AccessControlDeps) {
    this.#deps = deps;
    this.#warnings = new RateLimitedLog(deps.clock, {
      warn: (fields, message) => deps.logger.warn({ audit: true, ...fields }, message),
    });
    this.#isConfirmed = !deps.expectsUsers && !deps.mayHaveMissedUsers;
    this.#inspector.suspension = NOT_CAUGHT_UP.check([]);
    if (!deps.expectsUsers) this.#records.set(DEFAULT_USER, IMPLICIT_USER);
    this.users = new UserService({
      hasher: this.#hasher,
      checkCommandRule: deps.checkCommandRule,
      read: (timeoutMs) => this.#refresh(timeoutMs),
      update: deps.store.update,
      audit: (fields) => deps.logger.info({ audit: true, ...fields }, 'changed users'),
    });
  }

  /** False while the cluster has no users, which gives every client all permissions. */
  get isEnabled(): boolean {
    return this.#deps.expectsUsers || this.#version > 0;
  }

  /** True from a restart until the node knows whether the cluster has users. It must serve no data meanwhile. */
  get isUndecided(): boolean {
    return !this.#isConfirmed && !this.isEnabled;
  }

  /** Calls `resume` once `isUndecided` turns false, or after a few seconds. Returns a function that cancels that. */
  whenDecided(resume: () => void): () => void {
    const cancel = (): void => {
      timer.cancel();
      this.#waiting.delete(finish);
    };
    const finish = (): void => {
      cancel();
      resume();
    };
    const timer = this.#deps.clock.after(CATCH_UP_WAIT_MS, finish);
    this.#waiting.add(finish);
    return cancel;
  }

  #resumeWaiting(): void {
    for (const finish of [...this.#waiting]) finish();
  }

  get isReady(): boolean {
    return this.#isConfirmed && this.#records.size > 0;
  }

  hasUser(name: string): boolean {
    return this.#records.has(name);
  }

  /** Adopts a newer version of the users, and revokes the callers of those that changed. */
  load({ version, records }: UserTable): void {
    if (version <= this.#version) return;
    const previous = this.#records;
    this.#version = version;
    this.#records = new Map(records.map((user) => [user.name, user]));
    for (const [name, callers] of [...this.#callers]) {
      if (isDeepStrictEqual(previous.get(name), this.#records.get(name))) continue;
      this.#callers.delete(name);
      for (const caller of callers.values()) caller.revoke(this.renew(caller));
    }
    this.#inspector.revoke();
    this.#deps.onChanged?.();
  }

  /** The caller of a client without credentials. */
  anonymous(): Caller {
    if (this.isUndecided) return NOT_CAUGHT_UP;
    return this.#callerFor({ user: DEFAULT_USER, hash: '' }) ?? NOT_LOGGED_IN;
  }

  /** Returns the successor of a revoked caller, which allows nothing if its login is invalid now. */
  renew(caller: Caller): Caller {
    const login = this.#logins.get(caller);
    return login === undefined ? caller : (this.#callerFor(login) ?? NOT_LOGGED_IN);
  }

  /**
   * Like `login`, for an `Authorization` header. The header is ignored while there are no users, so
   * that clients can be given credentials before access control is turned on.
   *
   * @param call - The name of the route or RPC.
   */
  authenticate(
    header: unknown,
    address: string,
    requester: Requester,
    cache: LoginCache,
    done: (caller: Caller) => void,
    call = '',
  ): void {
    if (this.isUndecided) {
      if (INSPECTION_CALLS.has(call)) return void done(this.#inspector);
      return void this.whenDecided(() => {
        if (this.isUndecided) done(NOT_CAUGHT_UP);
        else this.authenticate(header, address, requester, cache, done);
      });
    }
    const { login } = cache;
    if (login?.caller.isAuthenticated && login.header === header) return void done(login.caller);
    // Behind a proxy, a guesser may share this connection, and must not test guesses against the cache.
    cache.login = null;
    const credentials = this.isEnabled ? parseBasicAuth(header) : null;
    if (credentials === null) return void done(this.anonymous());
    void this.login(credentials, address, requester).then((caller) => {
      if (caller.isAuthenticated) cache.login = { header, caller };
      done(caller);
    });
  }

  /**
   * Checks a password once it is this login's turn among those of its host. Never rejects: a failed
   * login gives a caller whose checks all return the reason.
   *
   * @param address - The client's `host:port`.
   */
  async login(
    credentials: Credentials,
    address: string,
    requester: Requester = { hasLeft: false },
  ): Promise<Caller> {
    const { user, password } = credentials;
    if (!this.isEnabled) return user === DEFAULT_USER ? this.anonymous() : WRONG_PASSWORD;
    const host = stripPort(address);
    const digest = createHmac('sha256', this.#digestKey)
      .update(`${user.length}:${user}`)
      .update(password)
      .digest('base64');
    // This precedes the lookups below, which would otherwise confirm guesses at full speed.
    if (!(await this.#queue.acquire(host, digest, requester)))
      return rejectedCaller(tooManyLogins());
    let result =
      this.#callerFor({ user, hash: this.#verified.get(digest) ?? '' }) ??
      (this.#rejected.get(`${host} ${digest}`) === this.#version
        ? this.#rejectAgain()
        : this.#pending.get(digest));
    if (result === undefined) {
      // Only a new password keeps the slot, and does so even if its client leaves.
      const check = this.#verify(credentials, digest, host).finally(() => {
        this.#pending.delete(digest);
        this.#queue.release(host);
      });
      this.#pending.set(digest, check);
      result = check;
    } else this.#queue.release(host);
    const caller = await result;
    if (caller === null) return this.login(credentials, address, requester);
    if (!caller.isAuthenticated) {
      // An unknown name is not logged, because it may be a password typed into the wrong field.
      const fields = { user: this.hasUser(user) ? user : null, client: address };
      const message =
        caller === NOT_LOADED ? 'login refused: the node is not ready' : 'login failed';
      this.#warnings.warn(address, fields, message);
    }
    return caller;
  }

  /**
   * Logs an attempt to use the admin right. Without users, logs only FLUSHDB and FLUSHALL.
   *
   * @param action - Must contain no secrets.
   * @param target - The call's parameters, if they have been read. See `auditTarget` for secrets.
   */
  audit(
    caller: Caller,
    address: string,
    action: string,
    denial: RkvError | null,
    target?: object,
  ): void {
    if (!this.isEnabled && action !== 'flushdb' && action !== 'flushall') return;
    // A permitted call runs even if its user has been changed since the check.
    if (denial === null || caller.isAuthenticated)
      this.#log(caller.user, address, action, denial !== null, target);
  }

  /** Like `audit`, for each admin command that a data command is or contains. */
  auditRequest(caller: Caller, address: string, request: Request, denial: RkvError | null): void {
    if (request.kind === 'command' && !ADMIN_COMMANDS.has(request.name)) return;
    for (const { name, database, args } of adminCommandsIn(request))
      this.audit(caller, address, name, denial, commandTarget(name, database, args));
  }

  /** Returns the `onAudit` of a client's request, which logs the admin commands of its scripts. */
  scriptAuditor({ user }: Caller, address: string): Routed['onAudit'] {
    return (payload, wasDenied) => {
      const { command, database } = parseAuditPayload(payload);
      this.#log(user, address, command, wasDenied, { database });
    };
  }

  #log(user: string, client: string, action: string, wasDenied: boolean, target?: object): void {
    const fields = { audit: true, user, client, action, target: target && auditTarget(target) };
    if (wasDenied) this.#warnings.warn(client, fields, 'admin action denied');
    else this.#deps.logger.info(fields, 'admin action');
  }

  async close(): Promise<void> {
    this.#resumeWaiting();
    this.#queue.clear();
    this.#hasher.close();
    await Promise.all(this.#pending.values());
    this.#warnings.flush();
  }

  async #refresh(timeoutMs: number): Promise<UserTable> {
    const table = await this.#deps.store.read(timeoutMs);
    this.load(table);
    this.#isConfirmed = true;
    this.#inspector.suspension = null;
    this.#resumeWaiting();
    return table;
  }

  /** Waits for a refresh that starts after this call. Only one runs at a time. Never rejects. */
  #sharedRefresh(): Promise<unknown> {
    this.#nextRefresh ??= this.#runningRefresh.then(() => {
      this.#nextRefresh = null;
      this.#runningRefresh = this.#refresh(REFRESH_TIMEOUT_MS).catch(() => undefined);
      return this.#runningRefresh;
    });
    return this.#nextRefresh;
  }

  /**
   * Refuses credentials that are known to be wrong. They are not a new guess, so this takes neither
   * a hash nor a slot.
   *
   * @returns Null if the users have changed, so that the credentials must be checked again.
   */
  async #rejectAgain(): Promise<Caller | null> {
    const version = this.#version;
    await this.#sharedRefresh();
    if (this.#version !== version) return null;
    const delayMs = FAILED_LOGIN_DELAY_MS + REPEAT_DELAY.stepMs * this.#delayedRepeats++;
    await sleep(this.#deps.clock, Math.min(delayMs, REPEAT_DELAY.maxMs));
    this.#delayedRepeats--;
    return this.#isConfirmed ? WRONG_PASSWORD : NOT_LOADED;
  }

  async #verify({ user, password }: Credentials, digest: string, host: string): Promise<Caller> {
    // The user may have been created through another node a moment ago.
    await this.#refresh(REFRESH_TIMEOUT_MS).catch(() => undefined);
    if (this.#records.size === 0) return NOT_LOADED;
    let failure = this.#isConfirmed ? WRONG_PASSWORD : NOT_LOADED;
    try {
      const version = this.#version;
      const hashes = this.#records.get(user)?.passwordHashes ?? [];
      const hash = await this.#hasher.findMatch(
        password,
        hashes.length > 0 ? hashes : [DUMMY_HASH],
        host,
      );
      if (hash !== null) this.#verified.set(digest, hash);
      const caller = this.#callerFor({ user, hash: hash ?? '' });
      if (caller !== null) return caller;
      this.#rejected.set(`${host} ${digest}`, version);
    } catch (error) {
      failure = rejectedCaller(toRkvError(error));
    }
    await sleep(this.#deps.clock, FAILED_LOGIN_DELAY_MS);
    return failure;
  }

  #callerFor(login: Login): Caller | null {
    const record = this.#records.get(login.user);
    if (!record?.enabled || !(record.noPassword || record.passwordHashes.includes(login.hash)))
      return null;
    // Administrators must be able to inspect a cluster that has lost its quorum.
    if (!this.#isConfirmed && (record.noPassword || !isAdministrator(record))) return NOT_LOADED;
    const callers = this.#callers.get(login.user) ?? new Map<string, Caller>();
    let caller = callers.get(login.hash);
    if (caller === undefined) {
      caller = new Caller(login.user, record);
      this.#callers.set(login.user, callers.set(login.hash, caller));
      this.#logins.set(caller, login);
    }
    return caller;
  }
}
