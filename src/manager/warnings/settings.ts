// Warnings that follow from the cluster settings.

import { disarmedText } from '../../model/ha/disarm.ts';
import type { HostId } from '../../model/ids.ts';
import { type ClusterSettings, isDisarmed } from '../../model/settings/settings.ts';
import type { Warning } from '../../model/warnings.ts';

export function settingWarnings(
  settings: ClusterSettings,
  self: HostId,
  wallTimeMs: number,
): Warning[] {
  const warnings: Warning[] = [];
  const disarmed = settings.get('disarmed');
  if (disarmed !== null && isDisarmed(settings, wallTimeMs)) {
    warnings.push({
      code: 'ha-disarmed',
      text: `${disarmedText(disarmed.until, wallTimeMs)}: it does not restart VMs that fail`,
      fix: 'Arm it when the work is done: `holdfast ha arm`.',
    });
  }
  if (settings.isDamaged()) {
    warnings.push({
      code: 'settings-damaged',
      text: `settings.json of ${self} was damaged, and no other host has restored it yet`,
      fix: 'Bring another host online. If none has a good copy, delete the file, restart the daemon and repeat the settings.',
    });
  }
  return warnings;
}
