/** Parses the membership settings of `serve`: bootstrap nodes, join addresses and labels. */

import { RkvError } from '../common/errors.js';
import { type NodeId, nodeId } from '../shard/ids.js';
import { isAddress } from './parse.js';
import { isList, isMap, type YamlNode } from './yaml.js';

const MAX_LABEL_CHARS = 63;
/** Label keys and values must be safe to use in tables, URLs and metrics. */
const LABEL_PATTERN = /^[A-Za-z0-9]([A-Za-z0-9._/-]*[A-Za-z0-9])?$/;

/** Splits at commas, and drops blank items. */
export const splitList = (text: string): string[] =>
  text
    .split(',')
    .map((part) => part.trim())
    .filter((part) => part !== '');

/** Parses '1=host:7413,2=host:7423' into a map from node ID to peer address. Throws `USAGE`. */
export function parseBootstrap(text: string, flag = '--bootstrap'): Map<NodeId, string> {
  return toBootstrapNodes(
    splitList(text).map((part) => splitPair(part, flag)),
    flag,
  );
}

/** Parses the bootstrap nodes from a YAML map of `1: host:7413` entries. */
export function bootstrapFromYaml(node: YamlNode, path: string): Map<NodeId, string> {
  const isEmpty = isList(node.value) ? node.value.length === 0 : !isMap(node.value) && !node.text;
  return toBootstrapNodes(isEmpty ? [] : pairsFromYaml(node, path), `${path}:${node.line}`);
}

function toBootstrapNodes(
  pairs: readonly (readonly [string, string])[],
  source: string,
): Map<NodeId, string> {
  const list = new Map<NodeId, string>();
  const fail = (reason: string): never => {
    throw new RkvError('USAGE', `${source}: ${reason}`, {
      hint: '--bootstrap 1=host:7413,2=host:7423',
    });
  };
  // Without a list, each node would create a cluster of its own.
  if (pairs.length === 0)
    fail('the bootstrap list is empty; name the nodes, or omit it for a single node');
  for (const [id, address] of pairs) {
    if (!/^\d{1,5}$/.test(id) || Number(id) < 1 || Number(id) > 65_535) {
      fail(`invalid node ID '${id}': expected 1 to 65535`);
    }
    if (!isAddress(address)) fail(`invalid address '${address}': expected host:port`);
    const node = nodeId(Number(id));
    if (list.has(node)) fail(`node ${node} is listed twice`);
    if ([...list.values()].includes(address)) fail(`${address} is listed twice`);
    list.set(node, address);
  }
  return list;
}

/** Parses a list of peer addresses such as 'host:7413,host:7423'. Throws `USAGE`. */
export function parseJoin(text: string, source = '--join'): readonly string[] {
  const list = splitList(text);
  const invalid = list.find((part) => !isAddress(part));
  if (invalid === undefined && list.length > 0) return [...new Set(list)];
  const reason =
    invalid === undefined ? 'at least one address is required' : `invalid address '${invalid}'`;
  throw new RkvError('USAGE', `${source}: ${reason}`, { hint: '--join host:7413,host:7423' });
}

/** Parses the join addresses from a YAML string or list. */
export function joinFromYaml(node: YamlNode, path: string): readonly string[] {
  const { line, value } = node;
  const items = (isList(value) ? value : [node]).map(({ text }) => text);
  return parseJoin(items.join(','), `${path}:${line}`);
}

/** Parses `--label` values such as 'zone=a'. Throws `USAGE`. */
export function parseLabels(items: readonly string[]): Record<string, string> {
  return toLabels(
    items.map((item) => splitPair(item, '--label')),
    '--label',
  );
}

export function labelsFromYaml(node: YamlNode, path: string): Record<string, string> {
  return toLabels(pairsFromYaml(node, path), `${path}:${node.line}`);
}

function toLabels(
  pairs: readonly (readonly [string, string])[],
  source: string,
): Record<string, string> {
  const result: Record<string, string> = {};
  for (const [name, value] of pairs) {
    for (const part of [name, value]) {
      if (part.length <= MAX_LABEL_CHARS && LABEL_PATTERN.test(part)) continue;
      throw new RkvError(
        'USAGE',
        `${source}: invalid label '${part}': use up to 63 letters, digits and . _ - /`,
      );
    }
    if (Object.hasOwn(result, name))
      throw new RkvError('USAGE', `${source}: '${name}' is listed twice`);
    result[name] = value;
  }
  return result;
}

function splitPair(item: string, source: string): readonly [string, string] {
  const separator = item.indexOf('=');
  if (separator < 1) throw new RkvError('USAGE', `${source}: expected name=value, got '${item}'`);
  return [item.slice(0, separator), item.slice(separator + 1)];
}

function pairsFromYaml(node: YamlNode, path: string): readonly (readonly [string, string])[] {
  if (!isMap(node.value)) {
    throw new RkvError('USAGE', `${path}:${node.line}: expected 'name: value' lines`);
  }
  return [...node.value].map(([name, { line, value, text }]) => {
    if (value !== null && !isMap(value) && !isList(value)) return [name, text];
    throw new RkvError('USAGE', `${path}:${line}: '${name}' needs one value`);
  });
}
