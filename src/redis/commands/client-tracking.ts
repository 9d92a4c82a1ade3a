/** CLIENT TRACKING, CACHING and TRACKINGINFO, which control client-side caching. */

import { bulk, OK, type Reply, setReply } from '../../api/reply.js';
import { type ByteKey, toByteKey } from '../../common/bytes.js';
import { CommandError, SYNTAX_ERROR } from '../../kv/handler/errors.js';
import { scanPrefix } from '../../kv/spec/access.js';
import { integerArg, optionToken } from '../../kv/spec/args.js';
import type { Tracker } from '../connection/tracker.js';
import type { LocalCall } from '../registry.js';
import { failure, fieldsReply, text } from './replies.js';

/** Per connection. */
const MAX_PREFIXES = 1024;
const MAX_PREFIX_BYTES = 1024;
export const PREFIX_LIMIT = `can track at most ${MAX_PREFIXES} prefixes of ${MAX_PREFIX_BYTES} bytes`;

const TRACKING_FLAGS = ['BCAST', 'OPTIN', 'OPTOUT', 'NOLOOP'];

const cannotSwitch = (what: string): string =>
  `ERR You can't switch ${what} before disabling tracking for this client, and then re-enabling it with a different mode.`;

function parseOptions({ args, client, context }: LocalCall) {
  const flags = new Set<string>();
  const prefixes: ByteKey[] = [];
  let redirect = 0;
  for (let i = 1; i < args.length; i++) {
    const token = optionToken(args[i]);
    const value = TRACKING_FLAGS.includes(token) ? null : args[++i];
    if (value === null) flags.add(token);
    else if (value !== undefined && token === 'PREFIX') prefixes.push(toByteKey(value));
    else if (value === undefined || token !== 'REDIRECT') throw SYNTAX_ERROR;
    else {
      if (redirect !== 0)
        throw new CommandError('ERR A client can only redirect to a single other client');
      redirect = integerArg(args, i);
      if (context.tracking.findTarget(client, redirect) === undefined)
        throw new CommandError('ERR The client ID you want redirect to does not exist');
    }
  }
  return { flags, prefixes, redirect };
}

function checkMode(flags: ReadonlySet<string>, tracker: Tracker | null): string | null {
  const [isOptIn, isOptOut] = [flags.has('OPTIN'), flags.has('OPTOUT')];
  if (tracker !== null && tracker.isBroadcast !== flags.has('BCAST'))
    return cannotSwitch('BCAST mode on/off');
  if (flags.has('BCAST') && (isOptIn || isOptOut))
    return 'ERR OPTIN and OPTOUT are not compatible with BCAST';
  if (isOptIn && isOptOut) return "ERR You can't specify both OPTIN mode and OPTOUT mode";
  const mode = tracker?.options.mode;
  const isOpposite = (isOptIn && mode === 'optout') || (isOptOut && mode === 'optin');
  return isOpposite ? cannotSwitch('OPTIN/OPTOUT mode') : null;
}

function checkPrefixes(added: readonly ByteKey[], existing: readonly ByteKey[]): string | null {
  const isTooLong = added.some(({ length }) => length > MAX_PREFIX_BYTES);
  if (isTooLong || added.length + existing.length > MAX_PREFIXES)
    return `ERR a connection ${PREFIX_LIMIT}`;
  // In sorted order, the prefixes that extend another one directly follow it.
  const overlapping = new Set<ByteKey>();
  let shortest: ByteKey | undefined;
  for (const prefix of [...existing, ...added].sort()) {
    if (shortest !== undefined && prefix.startsWith(shortest))
      overlapping.add(shortest).add(prefix);
    else shortest = prefix;
  }
  const index = added.findIndex((prefix) => overlapping.has(prefix));
  const prefix = added[index];
  if (prefix === undefined) return null;
  const overlaps = (other: ByteKey) => other.startsWith(prefix) || prefix.startsWith(other);
  const old = existing.find(overlaps);
  const other = old ?? added.slice(index + 1).find(overlaps);
  return `ERR Prefix '${prefix}' overlaps with ${old === undefined ? 'another provided' : 'an existing'} prefix '${other}'. Prefixes for a single client must not overlap.`;
}

export async function tracking(call: LocalCall): Promise<Reply> {
  const { args, client, context } = call;
  const { flags, prefixes, redirect } = parseOptions(call);
  const state = optionToken(args[0]);
  if (state === 'OFF') context.tracking.disable(client);
  else if (state !== 'ON') throw SYNTAX_ERROR;
  else {
    const { tracker } = client;
    const errorMessage =
      prefixes.length > 0 && !flags.has('BCAST')
        ? 'ERR PREFIX option requires BCAST mode to be enabled'
        : (checkMode(flags, tracker) ?? checkPrefixes(prefixes, tracker?.sortedPrefixes ?? []));
    if (errorMessage !== null) throw new CommandError(errorMessage);
    if (flags.has('BCAST') && prefixes.length === 0) prefixes.push('');
    const mode = (['bcast', 'optin', 'optout'] as const).find((each) =>
      flags.has(each.toUpperCase()),
    );
    await context.tracking.start();
    // A broadcast reveals the names of keys.
    const denial = client.caller.check(prefixes.map((prefix) => scanPrefix(bulk(prefix))));
    if (denial !== null) throw denial;
    context.tracking.enable(client, { mode, redirect, noLoop: flags.has('NOLOOP') }, prefixes);
  }
  return OK;
}

export function caching({ args, client: { tracker } }: LocalCall): Reply {
  const choice = optionToken(args[0]);
  const mode = choice === 'YES' ? 'OPTIN' : 'OPTOUT';
  if (tracker === null)
    return failure(
      'ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled',
    );
  if (choice !== 'YES' && choice !== 'NO') return SYNTAX_ERROR.reply;
  if (tracker.options.mode !== mode.toLowerCase())
    return failure(
      `ERR CLIENT CACHING ${choice} is only valid when tracking is enabled in ${mode} mode.`,
    );
  tracker.isCachingSet = true;
  return OK;
}

export function trackingInfo({ client: { tracker } }: LocalCall): Reply {
  const { mode, noLoop, redirect = -1 } = tracker?.options ?? {};
  const flags = [
    tracker === null ? 'off' : 'on',
    mode,
    tracker?.isCachingSet && mode && (mode === 'optin' ? 'caching-yes' : 'caching-no'),
    noLoop && 'noloop',
    tracker?.isRedirectBroken && 'broken_redirect',
  ].filter((flag) => typeof flag === 'string');
  const prefixes = tracker?.sortedPrefixes.map(bulk) ?? [];
  return fieldsReply({ flags: setReply(flags.map(text)), redirect, prefixes });
}
