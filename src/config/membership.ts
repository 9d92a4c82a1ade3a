/** What `serve` takes besides options: founders, members to join, this node's labels. */

import { RkvError } from '../common/errors.js';
import { type NodeId, nodeId } from '../common/ids.js';
import { isAddress } from './parse.js';
import { isList, isMap, type YamlNode } from './yaml.js';

const MAX_LABEL_CHARS = 63;
/** Keys and values of labels: what fits a table, a URL and a metric. */
const LABEL = /^[A-Za-z0-9]([A-Za-z0-9._/-]*[A-Za-z0-9])?$/;

/** '1=host:7413,2=host:7423' as node → peer address. Throws USAGE. */
export function parseBootstrap(text: string, flag = '--bootstrap'): Map<NodeId, string> {
  return founders(
    text.split(',').map((part) => splitPair(part.trim(), flag)),
    flag,
  );
}

/** The same as a YAML map: `1: host:7413`. */
export function bootstrapOfYaml(node: YamlNode, path: string): Map<NodeId, string> {
  return founders(pairsOfYaml(node, path), `${path}:${node.line}`);
}

function founders(
  pairs: readonly (readonly [string, string])[],
  where: string,
): Map<NodeId, string> {
  const list = new Map<NodeId, string>();
  const fail = (why: string): never => {
    throw new RkvError('USAGE', `${where}: ${why}`, {
      hint: '--bootstrap 1=host:7413,2=host:7423',
    });
  };
  for (const [id, address] of pairs) {
    if (!/^\d{1,5}$/.test(id) || Number(id) < 1 || Number(id) > 65_535) {
      fail(`'${id}' is no node id`);
    }
    if (!isAddress(address)) fail(`'${address}' is no address like host:7413`);
    const node = nodeId(Number(id));
    if (list.has(node)) fail(`node ${node} stands twice in the list`);
    if ([...list.values()].includes(address)) fail(`${address} stands twice in the list`);
    list.set(node, address);
  }
  return list;
}

/** 'host:7413,host:7423': peer doors of running nodes. Throws USAGE. */
export function parseJoin(text: string, where = '--join'): readonly string[] {
  const list = text
    .split(',')
    .map((part) => part.trim())
    .filter((part) => part !== '');
  const wrong = list.find((part) => !isAddress(part));
  if (wrong === undefined && list.length > 0) return [...new Set(list)];
  const what = wrong === undefined ? 'no address is given' : `'${wrong}' is no address`;
  throw new RkvError('USAGE', `${where}: ${what}`, { hint: '--join host:7413,host:7423' });
}

/** The same as a YAML text or list. */
export function joinOfYaml({ line, value }: YamlNode, path: string): readonly string[] {
  const words = isList(value) ? value.map((entry) => String(entry.value)) : [String(value)];
  return parseJoin(words.join(','), `${path}:${line}`);
}

/** 'zone=a' words as labels. Throws USAGE. */
export function parseLabels(words: readonly string[]): Record<string, string> {
  return labels(
    words.map((word) => splitPair(word, '--label')),
    '--label',
  );
}

export function labelsOfYaml(node: YamlNode, path: string): Record<string, string> {
  return labels(pairsOfYaml(node, path), `${path}:${node.line}`);
}

function labels(
  pairs: readonly (readonly [string, string])[],
  where: string,
): Record<string, string> {
  const result: Record<string, string> = {};
  for (const [name, value] of pairs) {
    for (const part of [name, value]) {
      if (part.length <= MAX_LABEL_CHARS && LABEL.test(part)) continue;
      throw new RkvError(
        'USAGE',
        `${where}: '${part}' is no label: letters, digits and . _ - / only`,
      );
    }
    if (Object.hasOwn(result, name))
      throw new RkvError('USAGE', `${where}: '${name}' stands twice`);
    result[name] = value;
  }
  return result;
}

function splitPair(word: string, where: string): readonly [string, string] {
  const at = word.indexOf('=');
  if (at < 1) throw new RkvError('USAGE', `${where}: '${word}' is not written name=value`);
  return [word.slice(0, at), word.slice(at + 1)];
}

function pairsOfYaml(node: YamlNode, path: string): readonly (readonly [string, string])[] {
  if (!isMap(node.value)) {
    throw new RkvError('USAGE', `${path}:${node.line}: expected 'name: value' lines`);
  }
  return [...node.value].map(([name, { line, value }]) => {
    if (value !== null && !isMap(value) && !isList(value)) return [name, String(value)];
    throw new RkvError('USAGE', `${path}:${line}: '${name}' needs one value`);
  });
}
