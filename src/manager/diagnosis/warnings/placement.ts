// Warnings about disks that lie on the wrong devices.

import { mainDeviceName } from '../../../model/device.ts';
import { hostSubject } from '../../../model/facts/subject.ts';
import { tally } from '../../../model/primitives/totals.ts';
import { counted } from '../../../model/text/counted.ts';
import { capitalised } from '../../../model/text/state-words.ts';
import { type Warning, warning } from '../../../model/warnings.ts';
import type { MisplacedDisk, StorageHostView } from '../../../storage/api/inventory.ts';
import { sizeWarnings } from '../../size-warning.ts';
import { planningStep, reliefStep } from './device-space.ts';

export function placementWarnings(
  disks: readonly MisplacedDisk[],
  hosts: readonly StorageHostView[],
): Warning[] {
  return [...systemDriveWarnings(disks, hosts), ...sizeWarnings(disks)];
}

/** There is none for a system drive that neither balancing nor a drain can relieve. */
function systemDriveWarnings(
  disks: readonly MisplacedDisk[],
  hosts: readonly StorageHostView[],
): Warning[] {
  const counts = tally(disks.flatMap(({ onSystemDriveOf }) => onSystemDriveOf));
  return [...counts]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .flatMap(([host, count]) => {
      const relief = hosts.find((one) => one.host === host)?.systemDriveRelief ?? null;
      if (relief === 'none') return [];
      const step = reliefStep(host, mainDeviceName, relief) ?? planningStep(host);
      return warning(
        'data-on-system-drive',
        `The system drive of ${host} holds ${counted(count, 'replica')}, although its data devices have room`,
        { advice: [{ ...step, text: capitalised(step.text) }] },
        hostSubject(host),
      );
    });
}
