/** Parses one option's value, and checks it against the option's spec. */

import { parseEventFlags } from '../api/keyspace-events.js';
import { parseAddress } from '../common/address.js';
import { RkvError } from '../common/errors.js';
import { type IntSpec, OFF, type OptionValue } from './option-spec.js';
import { type OptionName, optionSpec } from './specs.js';
import {
  explainAmbiguousDuration,
  explainAmbiguousSize,
  formatByteSize,
  parseBytes,
  parseMs,
} from './units.js';
import type { YamlNode } from './yaml.js';

/**
 * Parses a raw value or throws `USAGE`.
 *
 * @param source - Prefix for error messages: 'server.yaml:3', 'RKV_SHARDS' or '--shards'.
 */
export function parseOption(name: OptionName, raw: OptionValue, source: string): OptionValue {
  const spec = optionSpec(name);
  const fail = (expected: string): never => {
    throw new RkvError('USAGE', `${source}: ${name} must be ${expected}, not '${String(raw)}'`);
  };
  switch (spec.type) {
    case 'int': {
      if (raw === 'auto' && spec.default === 'auto') return raw;
      const advice = explainAmbiguity(spec, String(raw));
      if (advice === null) return parseInteger(spec, raw) ?? fail(describeRange(spec));
      throw new RkvError('USAGE', `${source}: ${name} '${raw}' is ambiguous: ${advice}`);
    }
    case 'bool':
      if (/^(true|yes|on|1)$/i.test(String(raw))) return true;
      if (/^(false|no|off|0)$/i.test(String(raw))) return false;
      return fail('true or false');
    case 'enum':
      return typeof raw === 'string' && spec.values.includes(raw)
        ? raw
        : fail(`one of ${spec.values.join(', ')}`);
    case 'text':
    case 'path':
      if (raw === null && spec.default === null) return null;
      if (name === 'notifyKeyspaceEvents' && parseEventFlags(String(raw)) === null)
        return fail('a combination of the letters KEAg$lshzxetdmn');
      return raw !== null && String(raw).trim() !== '' ? String(raw) : fail('a non-empty string');
    case 'address':
      if (raw === null && spec.default === null) return null;
      // YAML 1.1 parses a bare `off` as false.
      if ((raw === OFF || raw === false) && spec.mayBeOff) return OFF;
      if (typeof raw === 'string' && isAddress(raw)) return raw;
      return fail(`an address like 127.0.0.1:7410${spec.mayBeOff === true ? ', or off' : ''}`);
  }
}

/** In much of the world, 10.000 is ten thousand. */
const HAS_THOUSANDS_SEPARATOR = /^\d{1,3}([.,]\d{3})+$/;

function explainAmbiguity({ unit }: IntSpec, text: string): string | null {
  if (HAS_THOUSANDS_SEPARATOR.test(text)) return 'write a whole number without separators';
  if (unit === 'count') return null;
  return unit === 'ms' ? explainAmbiguousDuration(text) : explainAmbiguousSize(text);
}

/** Returns what `parseOption` takes for a YAML scalar. A name or path such as `007` stays as typed. */
export function rawFromYaml(name: OptionName, { value, text }: YamlNode): unknown {
  if (value === null || typeof value === 'object') return value;
  const { type } = optionSpec(name);
  if (type === 'address' && value === false) return value;
  const isNumber = typeof value === 'number' || typeof value === 'bigint';
  return type === 'int' && isNumber && !HAS_THOUSANDS_SEPARATOR.test(text) ? Number(value) : text;
}

function parseInteger(spec: IntSpec, raw: OptionValue): number | null {
  let value: number | null = null;
  if (typeof raw === 'number') value = raw;
  else if (typeof raw === 'string') {
    if (spec.unit === 'ms') value = parseMs(raw);
    else if (spec.unit === 'bytes' || spec.unit === 'bytes/s') {
      value = parseBytes(raw.replace(/\/s$/, ''));
    } else if (/^-?\d+$/.test(raw.trim())) value = Number(raw);
  }
  if (value === null || !Number.isSafeInteger(value)) return null;
  if (value === 0 && spec.zeroDisables) return 0;
  return value >= spec.min && value <= spec.max ? value : null;
}

/** Returns, for example, 'an integer from 1 to 256' or 'a size from 64 KiB to 1 GiB'. */
export function describeRange(spec: IntSpec): string {
  const orZero = spec.zeroDisables ? ', or 0' : '';
  const orAuto = spec.default === 'auto' ? ', or auto' : '';
  switch (spec.unit) {
    case 'bytes':
    case 'bytes/s':
      return `a size from ${formatByteSize(spec.min)} to ${formatByteSize(spec.max)}${orZero}${orAuto}`;
    case 'ms':
      return `a duration from ${spec.min}ms to ${spec.max}ms${orZero}`;
    case 'count':
      return `an integer from ${spec.min} to ${spec.max}${orAuto}`;
  }
}

/** host:port with a port from 0 to 65,535; IPv6 in brackets. */
export function isAddress(text: string): boolean {
  return parseAddress(text) !== null;
}
