/** Parses and validates individual option values. */
import { parseAddress } from '../common/address.js';
import { RkvError } from '../common/errors.js';
import { type IntRow, OFF, type OptionRow, type OptionValue } from './row.js';
import { type OptionName, rowOf } from './rows.js';
import { describeBytes, parseBytes, parseMs } from './units.js';

/**
 * Parses a raw value or throws `USAGE`.
 *
 * @param source - Prefix for error messages: 'server.yaml:3', 'RKV_SHARDS' or '--shards'.
 */
export function parseOption(name: OptionName, raw: OptionValue, where: string): OptionValue {
  const row = rowOf(name);
  const fail = (expected: string): never => {
    throw new RkvError('USAGE', `${where}: ${name} must be ${expected}, not '${String(raw)}'`);
  };
  switch (row.type) {
    case 'int':
      return parseInt10(row, raw) ?? fail(describeRange(row));
    case 'bool':
      if (raw === true || raw === 'true' || raw === '1') return true;
      if (raw === false || raw === 'false' || raw === '0') return false;
      return fail('true or false');
    case 'enum':
      return typeof raw === 'string' && row.values.includes(raw)
        ? raw
        : fail(`one of ${row.values.join(', ')}`);
    case 'text':
    case 'path':
      if (raw === null && row.default === null) return null;
      return raw !== null && String(raw) !== '' ? String(raw) : fail('a non-empty string');
    case 'address':
      if (raw === null && row.default === null) return null;
      if (raw === OFF && row.mayBeOff === true) return OFF;
      // YAML 1.1 parses a bare `off` as false.
      if (raw === false && row.mayBeOff === true) return OFF;
      if (typeof raw === 'string' && isAddress(raw)) return raw;
      return fail(`an address like 127.0.0.1:7410${row.mayBeOff === true ? ', or off' : ''}`);
  }
}

function parseInt10(row: IntRow, raw: OptionValue): number | null {
  let value: number | null = null;
  if (typeof raw === 'number') value = raw;
  else if (typeof raw === 'string') {
    if (row.unit === 'ms') value = parseMs(raw);
    else if (row.unit === 'bytes' || row.unit === 'bytes/s') {
      value = parseBytes(raw.replace(/\/s$/, ''));
    } else if (/^\d+$/.test(raw.trim())) value = Number(raw);
  }
  if (value === null || !Number.isSafeInteger(value)) return null;
  return value >= row.min && value <= row.max ? value : null;
}

/** Returns, for example, 'an integer from 1 to 256' or 'a size from 64 KiB to 1 GiB'. */
export function describeRange(row: IntRow): string {
  switch (row.unit) {
    case 'bytes':
    case 'bytes/s':
      return `a size from ${describeBytes(row.min)} to ${describeBytes(row.max)}`;
    case 'ms':
      return `a duration from ${row.min}ms to ${row.max}ms`;
    case 'MiB':
    case 'count':
      return `an integer from ${row.min} to ${row.max}`;
  }
}

/** host:port with a port from 0 to 65,535; IPv6 in brackets. */
export function isAddress(text: string): boolean {
  return parseAddress(text) !== null;
}

/** Summarizes the values an option accepts, for the reference file. */
export function describeRow(row: OptionRow): string {
  switch (row.type) {
    case 'int':
      return describeRange(row);
    case 'bool':
      return 'true or false';
    case 'enum':
      return `one of ${row.values.join(', ')}`;
    case 'text':
      return row.default === null ? 'text or null' : 'text';
    case 'path':
      return 'a path';
    case 'address':
      if (row.mayBeOff === true) return 'host:port or off';
      return row.default === null ? 'host:port or null' : 'host:port';
  }
}
