/** Finds the `RKV_` variables that a node does not read, although the user probably expects it to. */
import { RkvError } from '../common/errors.js';
import { envVarName } from './option-spec.js';
import { OPTION_NAMES } from './specs.js';
import { nearestName } from './suggest.js';

export type Variables = Readonly<Record<string, string | undefined>>;

const PREFIX = 'RKV_';
export const NODE_VARIABLES = [...OPTION_NAMES.map(envVarName), 'RKV_BOOTSTRAP', 'RKV_JOIN'];

/** What the CLI reads, or sets for the commands that it runs. A node often shares its environment. */
const CLIENT_VARIABLE =
  /^RKV_(CACERT|CLIENT_(CERT|KEY)|CLUSTER|DEBUG|ENDPOINTS|FENCING_TOKEN|HOME|HTTP_URL|PASSWORD(_FILE)?|SERVER_NAME|TLS|USER|(EVENT|FROM|LOCK)_.+)$/;

/** What Kubernetes and Docker's links define for a service named `rkv` or `rkv-something`. */
const isServiceLink = (name: string, value: string): boolean =>
  /_SERVICE_(HOST$|PORT)|_PORT_\d+_(TCP|UDP|SCTP)|^RKV_ENV_/.test(name) ||
  (name.endsWith('_PORT') && /^(tcp|udp|sctp):\/\//.test(value));

/** Ignoring a name with one of these words could leave a node open, or outside its cluster. */
const ADVICE_BY_TOPIC: readonly (readonly [RegExp, string])[] = [
  [
    /PASSW|PASS(_|$)|PWD|_(AUTH|ACL|ADMIN)(_|$)/,
    'put the password in a file, and set RKV_ADMIN_PASSWORD_FILE',
  ],
  [
    /TLS|SSL|CERT|_CA(_|$)|_SECURE(_|$)/,
    'set RKV_TLS_CERT_FILE, RKV_TLS_KEY_FILE and RKV_TLS_CA_FILE',
  ],
  [/SECRET/, 'rkv serve --help lists the variables'],
  [/BOOTSTRAP|_(JOIN|PEERS|SEEDS|MEMBERS|INITIAL_CLUSTER)(_|$)/, 'set RKV_BOOTSTRAP or RKV_JOIN'],
  [/_CONF(IG)?(_FILE|_PATH)?$/, 'pass the file with --config'],
];

/** Returns the names that start with `RKV_`, in any case, and mean nothing to rkv. */
export function unknownVariables(env: Variables): string[] {
  return Object.entries(env).flatMap(([spelling, value]) => {
    const name = spelling.toUpperCase();
    if (value === undefined || !name.startsWith(PREFIX)) return [];
    // Windows ignores the case of names.
    const isRead = NODE_VARIABLES.includes(name) && env[name] !== undefined;
    return isRead || CLIENT_VARIABLE.test(name) || isServiceLink(name, value) ? [] : [spelling];
  });
}

/** Says what to do instead if an unknown variable looks like a setting. Otherwise returns null. */
export function adviceForVariable(spelling: string): string | null {
  const name = spelling.toUpperCase();
  const advice = ADVICE_BY_TOPIC.find(([topic]) => topic.test(name))?.[1] ?? null;
  // Renaming RKV_ADMIN_PASSWORD would not be enough, since it holds the secret itself.
  if (name.endsWith('PASSWORD')) return advice;
  const known = NODE_VARIABLES.map((variable) => variable.slice(PREFIX.length));
  const nearest = nearestName(name.slice(PREFIX.length), known);
  return nearest === null ? advice : `did you mean ${PREFIX}${nearest}?`;
}

/**
 * Other unknown variables, such as an `RKV_VERSION` in a deployment's scripts, are harmless.
 *
 * @throws {RkvError} `USAGE` for an unknown variable that looks like a setting. Never shows its value.
 */
export function rejectMistakenVariables(env: Variables): void {
  for (const name of unknownVariables(env)) {
    const hint = adviceForVariable(name);
    if (hint !== null)
      throw new RkvError('USAGE', `${name} is not a setting of rkv; correct or unset it`, { hint });
  }
}
