/**
 * Valkey replicates JSON writes verbatim, but evaluates some of them unlike RedisJSON and rkv. The
 * outcome can depend on the document, so a write counts as uncertain unless it is known to agree.
 *
 * @see docs/guide/migration.md#json-writes-of-valkey
 */
import type { Command } from '../../api/request.js';
import { asBuffer, toByteKey } from '../../common/bytes.js';
import { arg } from '../../kv/spec/args.js';

/**
 * One name or index. Valkey has other escapes, treats `/` and `~` as JSON Pointer syntax, and does
 * not clamp a negative index to the first element.
 */
const PLAIN_SEGMENT =
  /\.[\w:\x80-\xff-][\w:$#\x80-\xff-]*|\.?\[(?:\d{1,9}|-1|"[^"\\/~\0]+"|'[^'\\/~\0]+')\]/gy;

const isRoot = (path: string): boolean => path === '$' || path === '.';

function isPlain(path: string): boolean {
  const segments = /^[$.[]/.test(path) ? path.replace(/^\$/, '') : `.${path}`;
  return isRoot(path) || segments.replace(PLAIN_SEGMENT, '') === '';
}

function targetsOf({ name, args }: Command): { key: Uint8Array; path: string }[] {
  const hasPath = args.length > (name === 'json.strappend' ? 2 : 1);
  return Array.from({ length: name === 'json.mset' ? args.length / 3 : 1 }, (_, i) => ({
    key: arg(args, 3 * i),
    path: hasPath ? toByteKey(arg(args, 3 * i + 1)) : '.',
  }));
}

/** Returns what Valkey may do differently, given that the command's paths select the same values. */
function commandDifference({ name, args }: Command): string | null {
  const valueContains = (text: string) => asBuffer(arg(args, args.length - 1)).includes(text);
  switch (name) {
    case 'json.set':
    case 'json.mset':
    case 'json.del':
    case 'json.forget':
    case 'json.toggle':
    case 'json.arrappend':
    case 'json.arrinsert':
    case 'json.arrpop':
      return null;
    case 'json.numincrby':
      return /^-?\d{1,18}$/.test(toByteKey(arg(args, 2)))
        ? null
        : 'Valkey prints a sum of 3.0 as 3';
    case 'json.arrtrim':
      return args.slice(2).some((index) => toByteKey(index).startsWith('-'))
        ? 'Valkey does not count negative indexes from the end'
        : null;
    case 'json.merge':
      return valueContains('null') ? "Valkey may keep a patch's nulls" : null;
    case 'json.strappend':
      return valueContains('\\u0000') ? 'Valkey ends a string at a NUL character' : null;
    case 'json.clear':
      return 'Valkey also clears strings and booleans';
    case 'json.nummultby':
      return 'Valkey multiplies integers as doubles';
    default:
      return 'its effect in Valkey is unknown';
  }
}

/** Returns a key that a JSON write may leave different in rkv than in Valkey, and why. Null if none. */
export function findUncertainty(command: Command): { key: Uint8Array; reason: string } | null {
  const seenKeys = new Set<string>();
  for (const { key, path } of targetsOf(command)) {
    if (!isPlain(path)) return { key, reason: 'its path may select other values in Valkey' };
    if (seenKeys.has(toByteKey(key)))
      return { key, reason: 'Valkey evaluates the paths of a repeated key one after the other' };
    seenKeys.add(toByteKey(key));
  }
  const reason = commandDifference(command);
  return reason === null ? null : { key: arg(command.args, 0), reason };
}

/** Returns the commands that must follow a JSON write, since Valkey drops the expiry of a replaced root. */
export function expiryResets(command: Command): Command[] {
  if (command.name !== 'json.set' && command.name !== 'json.mset') return [];
  return targetsOf(command)
    .filter(({ path }) => isRoot(path))
    .map(({ key }) => ({ name: 'persist', database: command.database, args: [key] }));
}
