/** Generates configs/reference.yaml from the option specs. */

import { envVarName, flagName, type OptionSpec, type OptionValue } from './option-spec.js';
import { describeAllowedValues } from './parse.js';
import { OPTION_NAMES, optionSpec } from './specs/index.js';
import { formatByteSize } from './units.js';

const HEADER = `# Every option of \`rkv serve\` with its default. Do not edit: this file is generated from
# src/config/specs by \`npm run gen:docs\`.
#
# The same keys are valid under \`options:\` in a cluster file. Precedence: file < environment < flag.
# Immutable options are fixed when the data directory is created.
`;

export function renderReference(): string {
  const sections = [HEADER];
  for (const name of OPTION_NAMES) {
    const spec = optionSpec(name);
    if (spec.hidden === true) continue;
    const immutable = spec.immutable === true ? ' · immutable' : '';
    sections.push(
      `\n# ${spec.help}\n# ${describeAllowedValues(spec)}${immutable} · --${flagName(name)} · ${envVarName(name)}\n` +
        `${name}: ${renderValue(spec, spec.default)}\n`,
    );
  }
  return sections.join('');
}

function renderValue(spec: OptionSpec, value: OptionValue): string {
  if (spec.type === 'int' && typeof value === 'number') {
    if (spec.unit === 'bytes') return formatByteSize(value);
    if (spec.unit === 'bytes/s') return `${formatByteSize(value)}/s`;
    if (spec.unit === 'ms') return `${value}ms`;
  }
  // Quoted, because some YAML parsers read host:port as a map.
  if (spec.type === 'address' && value !== null) return `'${value}'`;
  return String(value);
}
