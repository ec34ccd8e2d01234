// The lasting faults of a guest that runs, for the VM's note, the cluster's status and `vm why`.

import { isMissing, missingText } from '../../../model/storage/pool-survey.ts';
import type { Offer } from '../../../model/vm/capabilities.ts';
import { hasCpuShare } from '../../../model/vm/settings/values.ts';
import { rbdDisks } from '../../../model/vm/vm.ts';
import type { RunningVm } from '../../../runner/api.ts';
import type { VmView } from '../../../storage/api/storage.ts';

export interface GuestFault {
  readonly kind:
    | 'hung'
    | 'panicked'
    | 'frozen'
    | 'out-of-space'
    | 'lacks-device'
    | 'path-lost'
    | 'path-unshared'
    | 'image-missing'
    | 'watchdog-off'
    | 'cpu-unlimited';
  /** A clause. */
  readonly text: string;
}

export function hangEvidence({ hungBecause }: RunningVm): string {
  return hungBecause ?? 'no heartbeat and no disk I/O';
}

const lacksCpuShare = ({ spec }: VmView, guest: RunningVm): boolean =>
  guest.lacksCgroup === true && hasCpuShare(spec);

/** `offer` is that of the guest's host. */
export function guestFaults(
  view: VmView,
  guest: RunningVm,
  offer: Offer | undefined,
): GuestFault[] {
  if (guest.state !== 'running') return [];
  const faults: GuestFault[] = [];
  if (guest.hung) faults.push({ kind: 'hung', text: `its guest is hung: ${hangEvidence(guest)}` });
  else if (guest.hasPanicked)
    faults.push({ kind: 'panicked', text: 'its guest has panicked, and has not rebooted yet' });
  if (guest.thawProblem !== undefined) {
    const text = `its file systems may be frozen: ${guest.thawProblem}`;
    faults.push({ kind: 'frozen', text });
  }
  if (guest.isOutOfSpace)
    faults.push({
      kind: 'out-of-space',
      text: 'its guest waits until its storage has space again',
    });
  const disks = view.detached.filter((name) => !name.startsWith('cdrom'));
  const lacked = [...disks, ...(guest.lackedNics ?? [])];
  if (lacked.length > 0)
    faults.push({ kind: 'lacks-device', text: `it is running without ${lacked.join(', ')}` });
  if (guest.pathProblem !== undefined) faults.push({ kind: 'path-lost', text: guest.pathProblem });
  if (guest.unsharedPath !== undefined)
    faults.push({ kind: 'path-unshared', text: guest.unsharedPath });
  const lost = rbdDisks(view.spec.disks).find((disk) => isMissing(disk, offer?.storages));
  if (lost !== undefined) faults.push({ kind: 'image-missing', text: missingText(lost) });
  if (guest.isWatchdogOff)
    faults.push({
      kind: 'watchdog-off',
      text: 'its watchdog expired in a pause or a stall, and is off',
    });
  if (lacksCpuShare(view, guest)) {
    const text = 'its CPU weight and limit have no effect, because its host cannot use cgroups';
    faults.push({ kind: 'cpu-unlimited', text });
  }
  return faults;
}
