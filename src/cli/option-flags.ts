/** Generates command-line flags from the option specs. */
import { Flags } from '@oclif/core';
import { envVarName, flagName, type OptionSpec, type OptionValue } from '../config/option-spec.js';
import { parseOption } from '../config/parse.js';
import { OPTION_NAMES, type OptionName, optionSpec } from '../config/specs.js';

function helpGroupFor(name: OptionName): string {
  if (/^(listen|advertise|insecure)[A-Z]/.test(name)) return 'ADDRESS';
  if (name.startsWith('tls')) return 'TLS';
  const isBasic =
    /^(nodeId|cluster(Name|Id)|dataDir|engine|memory|shards|replicas|log[A-Z].*|adminPasswordFile)$/.test(
      name,
    );
  return isBasic ? 'NODE' : 'TUNING';
}

const helpValue = (spec: OptionSpec): string => {
  if (spec.type === 'enum') return spec.values.join('|');
  if (spec.type === 'int') return spec.unit === 'count' ? '<n>' : `<${spec.unit}>`;
  return `<${spec.type}>`;
};

function flagFor(name: OptionName) {
  const spec = optionSpec(name);
  const defaultHelp = spec.default === null ? '' : ` [default: ${spec.default}]`;
  const common = {
    description: `${spec.help}${defaultHelp} [env: ${envVarName(name)}]`,
    helpGroup: helpGroupFor(name),
    hidden: spec.hidden === true,
  };
  if (spec.type === 'bool') return Flags.boolean(common);
  return Flags.custom<string>({
    ...common,
    helpValue: helpValue(spec),
    parse: async (text) => {
      parseOption(name, text, `--${flagName(name)}`);
      return text;
    },
  })();
}

/** Returns oclif flag definitions for the options, keyed by flag name (`node-id`). */
export function optionFlags(names: readonly OptionName[]) {
  return Object.fromEntries(names.map((name) => [flagName(name), flagFor(name)]));
}

/** Returns the values of the flags that were passed, keyed by option name (`nodeId`). */
export function optionsFromFlags(
  flags: Readonly<Record<string, unknown>>,
): Partial<Record<OptionName, OptionValue>> {
  const entries = OPTION_NAMES.map((name) => [name, flags[flagName(name)]]);
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}
