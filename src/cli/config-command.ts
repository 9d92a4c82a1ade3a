/** The base class of the `rkv config` commands. */

import type { Command } from '@oclif/core';
import type { SettingList } from '../api/status.js';
import { RkvError } from '../common/errors.js';
import { OPTION_NAMES, optionSpec } from '../config/specs.js';
import { ClientCommand } from './client-command.js';
import { table } from './table.js';

/**
 * Accepts the spelling of an option's flag too: log-level → logLevel. Redis's names are not
 * aliases, because their values can differ: its log level `debug` is rkv's `trace`.
 */
export function optionName(text: string): string {
  const name = text.replace(/-([a-z])/g, (_, letter: string) => letter.toUpperCase());
  const option = OPTION_NAMES.find((known) => optionSpec(known).redisName === text) ?? name;
  if (option === name) return name;
  throw new RkvError('USAGE', `'${text}' is the name in Redis's CONFIG; use '${option}' here`);
}

export abstract class ConfigCommand<T extends typeof Command> extends ClientCommand<T> {
  protected async printSettings(list: SettingList): Promise<void> {
    const rows = list.settings.map((row) => [row.name, row.value, row.source, row.nodes.join()]);
    await this.print(list, { table: () => table(['NAME', 'VALUE', 'SOURCE', 'NODES'], rows) });
    for (const { node, name, reason } of list.ignored)
      this.warn(`node ${node} ignores the cluster setting ${name}: ${reason}`);
    for (const node of list.unreachable)
      this.warn(`node ${node} did not respond; it gets the cluster settings when it catches up`);
  }
}
