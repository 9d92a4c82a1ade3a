import { expect, it, vi } from 'vitest';
import type { SettingList } from '../../../src/api/status.js';
import { RkvError } from '../../../src/common/errors.js';
import { SettingRestore } from '../../../src/tools/backup/settings.js';

const EVENTS = { name: 'notifyKeyspaceEvents', value: 'KEA' };
const LEASES = { name: 'leaderLeases', value: 'on' };
const UNKNOWN = { name: 'unknown', value: '1' };
const BACKUP = { settings: { values: [LEASES, EVENTS, UNKNOWN] } };

function open(options: { isWanted?: boolean; isDryRun?: boolean } = {}) {
  const changeSettings = vi.fn(async (values: object) => {
    if ('unknown' in values) throw new RkvError('USAGE', 'unknown option');
    return {} as SettingList;
  });
  const defaults = { isWanted: true, isDryRun: false, timeoutMs: 10_000 };
  const settings = new SettingRestore({ changeSettings }, { ...defaults, ...options });
  return { settings, changeSettings };
}

it('applies what does not depend on machines, despite a failover and a refusal', async () => {
  const { settings, changeSettings } = open();
  changeSettings.mockRejectedValueOnce(new RkvError('NO_LEADER', 'failover'));
  await settings.restore(BACKUP);
  expect(changeSettings.mock.calls.flat()).toEqual([
    { notifyKeyspaceEvents: 'KEA' },
    { unknown: '1' },
    { notifyKeyspaceEvents: 'KEA' },
  ]);
  expect(settings.report).toEqual({
    restored: [EVENTS],
    machineSpecific: [LEASES],
    skipped: [],
    failed: [{ ...UNKNOWN, reason: 'unknown option' }],
  });
});

it('reports a setting that the user may not change, instead of ending the restore', async () => {
  const { settings, changeSettings } = open();
  changeSettings.mockRejectedValue(new RkvError('NOT_ALLOWED', 'denied'));
  await settings.restore({ settings: { values: [EVENTS] } });
  expect(settings.report?.failed).toEqual([{ ...EVENTS, reason: 'denied' }]);
});

it.each([
  [{ isWanted: false }, BACKUP, { skipped: [EVENTS, UNKNOWN] }],
  [{ isDryRun: true }, BACKUP, { restored: [EVENTS, UNKNOWN] }],
  [{}, {}, null],
])('changes nothing with %j and %j', async (options, backup, report) => {
  const { settings, changeSettings } = open(options);
  await settings.restore(backup);
  expect(changeSettings).not.toHaveBeenCalled();
  expect(settings).toMatchObject({ report });
});
