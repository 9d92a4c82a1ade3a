/**
 * The syntax and meaning of Redis's ACL rules for commands, keys and channels. See
 * docs/internals/connections.md#authorization.
 */
import { type Grants, NO_GRANTS, PRESETS } from './users.js';

/** In the order in which Redis lists them. */
export const CATEGORIES = [
  ...['keyspace', 'read', 'write', 'set', 'sortedset', 'list', 'hash', 'string', 'bitmap'],
  ...['hyperloglog', 'geo', 'stream', 'pubsub', 'admin', 'fast', 'slow', 'blocking', 'dangerous'],
  ...['connection', 'transaction', 'scripting', 'json', 'search'],
];

/** What a command rule can match. */
export interface AclCommand {
  /** Lowercase. A subcommand includes its container: `config|get`. */
  readonly name: string;
  /** Without the `@`. */
  readonly categories: readonly string[];
}

export const adminCommand = (name: string): AclCommand => ({
  name,
  categories: ['admin', 'slow', 'dangerous'],
});

/** Stands for the administrative HTTP and gRPC calls, which have no Redis command. */
export const CLUSTER_ADMIN = adminCommand('rkv.admin');
/** Stands for taking a backup. That reveals all keys and password hashes, so `+@all` does not grant it. */
export const BACKUP = adminCommand('rkv.backup');

const isSelector = (right: string): boolean => right.startsWith('(');
const isPreset = (right: string): boolean => PRESETS.includes(right);

/** The last rule that matches decides. `firstArg` is lowercase, for rules such as `+select|1`. */
export function allowsCommand(
  rules: readonly string[],
  { name, categories }: AclCommand,
  firstArg = '',
): boolean {
  const targets = ['@all', name, name.split('|')[0], `${name}|${firstArg}`];
  targets.push(...categories.map((category) => `@${category}`));
  const decisive = rules.findLast((rule) => targets.includes(rule.slice(1)));
  return name === BACKUP.name ? decisive === `+${name}` : decisive?.[0] === '+';
}

/** Appends a command rule, and drops those that it overrides by name, as Redis does. */
function withCommandRule(rights: readonly string[], rule: string): string[] {
  const target = rule.slice(1);
  const isOverridden = (old: string): boolean =>
    target === '@all' || (!isPreset(old) && `${old.slice(1)}|`.startsWith(`${target}|`));
  return [...rights.filter((old) => isSelector(old) || !isOverridden(old)), rule];
}

/** The rules that precede a user's own. Each step overrides the categories of the earlier ones. */
function presetRules(rights: readonly string[]): string[] {
  const [read, write, admin, backup] = PRESETS.map((preset) => rights.includes(preset));
  if (read && write && admin) return backup ? ['+@all', `+${BACKUP.name}`] : ['+@all'];
  return [
    '-@all +@connection +cluster -@admin +info +role +time +acl|whoami +acl|cat +acl|genpass',
    (read || write || admin) && '+@transaction +@scripting',
    read ? '+@read +@pubsub' : '-cluster|countkeysinslot -cluster|getkeysinslot',
    write ? '+@write +publish +spublish' : '-@write -publish -spublish',
    admin ? '+@admin +memory|doctor +memory|stats' : '-flushall -flushdb -script|flush',
    backup && `+${BACKUP.name}`,
  ].flatMap((rules) => (rules ? rules.split(' ') : []));
}

const KEYWORDS: ReadonlyMap<string, Partial<Grants>> = new Map(
  Object.entries({
    allkeys: { readKeys: ['*'], writeKeys: ['*'] },
    '~*': { readKeys: ['*'], writeKeys: ['*'] },
    resetkeys: { readKeys: [], writeKeys: [] },
    allchannels: { channels: ['*'] },
    '&*': { channels: ['*'] },
    resetchannels: { channels: [] },
  }),
);

export const withItem = (list: readonly string[], item: string): string[] => [
  ...new Set([...list, item]),
];

/** Returns Redis's reason for rejecting a lowercase `+` or `-` rule, or null. */
export type CommandRuleCheck = (rule: string) => string | null;

const afterStar = (flag: string, items: string): string =>
  `Adding a pattern after the * pattern (or the 'all${flag}' flag) is not valid and does not have any effect. Try 'reset${flag}' to start with an empty list of ${items}`;

/** Applies a command, key or channel rule. Returns Redis's reason if the rule is invalid. */
function applySimpleRule(grants: Grants, rule: string, check: CommandRuleCheck): Grants | string {
  const { rights, readKeys, writeKeys, channels } = grants;
  const keyword = rule
    .toLowerCase()
    .replace(/^allcommands$/, '+@all')
    .replace(/^nocommands$/, '-@all');
  if (KEYWORDS.has(keyword)) return { ...grants, ...KEYWORDS.get(keyword) };
  if (/^[+-]/.test(keyword))
    return check(keyword) ?? { ...grants, rights: withCommandRule(rights, keyword) };
  if (/^&\S*$/.test(rule))
    return channels.includes('*')
      ? afterStar('channels', 'channels')
      : { ...grants, channels: withItem(channels, rule.slice(1)) };
  const [, access = 'rw', pattern] = /^(?:%([rw]+))?~(\S*)$/i.exec(rule) ?? [];
  if (pattern === undefined) return 'Syntax error';
  if (readKeys.includes('*') && writeKeys.includes('*')) return afterStar('keys', 'patterns');
  return {
    ...grants,
    readKeys: /r/i.test(access) ? withItem(readKeys, pattern) : readKeys,
    writeKeys: /w/i.test(access) ? withItem(writeKeys, pattern) : writeKeys,
  };
}

/** Parses `(rule ...)`, or returns Redis's reason for rejecting it. */
export function parseSelector(text: string, check: CommandRuleCheck): Grants | string {
  if (!/^\(.*\)$/s.test(text)) return 'Syntax error';
  let grants: Grants | string = { ...NO_GRANTS, rights: ['-@all'] };
  for (const rule of text.slice(1, -1).split(' ').filter(Boolean))
    if (typeof grants !== 'string') grants = applySimpleRule(grants, rule, check);
  return grants;
}

/** Applies any ACL SETUSER rule about permissions. Returns Redis's reason if it is invalid. */
export function applyRule(grants: Grants, rule: string, check: CommandRuleCheck): Grants | string {
  const { rights } = grants;
  if (/^clearselectors$/i.test(rule))
    return { ...grants, rights: rights.filter((right) => !isSelector(right)) };
  if (!isSelector(rule)) return applySimpleRule(grants, rule, check);
  const selector = parseSelector(rule, check);
  if (typeof selector === 'string') return selector;
  return { ...grants, rights: [...rights, `(${formatSelector(selector)})`] };
}

/**
 * Returns a user's own permissions followed by its selectors, each with only `+` and `-` rules, the
 * first of which is about `@all`. A command may run if any one of them allows it and all of its keys.
 */
export function toSelectors({ rights, readKeys, writeKeys, channels }: Grants): Grants[] {
  const rules = [...presetRules(rights), ...rights.filter((right) => /^[+-]/.test(right))];
  // Otherwise GETDEL would reveal values to a write-only user, and CLIENT TRACKING names to any.
  const lacksRead =
    !rights.includes('read') && (rights.includes('write') || rights.every(isPreset));
  const root = {
    rights: rules.slice(rules.findLastIndex((rule) => rule.slice(1) === '@all')),
    readKeys: lacksRead ? [] : readKeys,
    writeKeys,
    channels,
  };
  const selectors = rights.filter(isSelector).map((text) => parseSelector(text, () => null));
  return [root, ...selectors.filter((selector) => typeof selector !== 'string')];
}

/** Whether a user can administer the cluster and repair any other user. */
export const isAdministrator = (grants: Grants): boolean =>
  toSelectors(grants).some(({ rights }) =>
    [CLUSTER_ADMIN, adminCommand('acl|setuser')].every((command) => allowsCommand(rights, command)),
  );

/** The fields of ACL GETUSER for a result of `toSelectors`. */
export const describeSelector = ({ rights, readKeys, writeKeys, channels }: Grants) => ({
  commands: rights.reduce(withCommandRule, []).join(' '),
  keys: [...new Set([...readKeys, ...writeKeys])]
    .map((key) => `${writeKeys.includes(key) ? (readKeys.includes(key) ? '' : '%W') : '%R'}~${key}`)
    .join(' '),
  channels: channels.map((pattern) => `&${pattern}`).join(' '),
});

/** The rules that recreate a result of `toSelectors`, as in ACL LIST. */
export function formatSelector(selector: Grants): string {
  const { commands, keys, channels } = describeSelector(selector);
  return [keys, channels !== '&*' && 'resetchannels', channels, commands].filter(Boolean).join(' ');
}
