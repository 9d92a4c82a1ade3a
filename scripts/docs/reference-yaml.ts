/** Generates configs/reference.yaml from the option specs. */

import {
  envVarName,
  flagName,
  type OptionSpec,
  type OptionValue,
} from '../../src/config/option-spec.js';
import { describeRange } from '../../src/config/parse.js';
import { OPTION_NAMES, optionSpec } from '../../src/config/specs.js';
import { formatByteSize } from '../../src/config/units.js';

const HEADER = `# Every public option of \`rkv serve\` with its default. Do not edit: this file is generated from
# src/config/specs.ts by \`npm run gen docs\`.
#
# The same keys are valid under \`options:\` in a cluster file. Precedence: file < environment < flag.
# Immutable options are fixed when the data directory is created.
# Dynamic options can be overridden on all nodes, without a restart, by \`rkv config set\`.
`;

export function renderReference(): string {
  const sections = [HEADER];
  for (const name of OPTION_NAMES) {
    const spec = optionSpec(name);
    if (spec.hidden === true) continue;
    const immutable = spec.immutable === true ? ' · immutable' : '';
    const dynamic = spec.dynamic === true ? ' · dynamic' : '';
    sections.push(
      `\n# ${spec.help}\n# ${describeAllowedValues(spec)}${immutable}${dynamic} · --${flagName(name)} · ${envVarName(name)}\n` +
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

/** Summarizes the values an option accepts. */
function describeAllowedValues(spec: OptionSpec): string {
  switch (spec.type) {
    case 'int':
      return describeRange(spec);
    case 'bool':
      return 'true or false';
    case 'enum':
      return `one of ${spec.values.join(', ')}`;
    case 'text':
      return spec.default === null ? 'text or null' : 'text';
    case 'path':
      return 'a path';
    case 'address':
      if (spec.mayBeOff === true) return 'host:port or off';
      return spec.default === null ? 'host:port or null' : 'host:port';
  }
}
