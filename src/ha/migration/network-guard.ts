// Keeps a migration from taking a VM to worse networks than it has.

import type { MigrationReason } from '../../model/ha/migration.ts';
import type { HostId } from '../../model/ids.ts';
import {
  cutOff,
  faultsOn,
  faultText,
  networksOf,
  partsOf,
} from '../../model/network/guest-networks.ts';
import type { VmView } from '../../storage/api/storage.ts';
import { type Path, storageLink } from '../networks/fault-history.ts';
import type { Target } from '../placement/placement.ts';
import type { MigrationContext } from './context.ts';
import type { NetworkGuard } from './order.ts';

/** Maintenance can wait, and a shutdown cannot. With a target, both are the return of a VM, which can always wait. */
export function guardOf(reason: MigrationReason, to?: HostId): NetworkGuard | undefined {
  if (reason === 'user' || reason === 'rule') return undefined;
  if (reason === 'failback' || reason === 'balance') return 'steady';
  if (reason === 'network' || to !== undefined) return 'all';
  return reason === 'maintenance' ? 'cards' : undefined;
}

/** Why the guard keeps the VM off the target; null if it does not. */
export function guardRefusal(
  { faults, clock }: Pick<MigrationContext, 'faults' | 'clock'>,
  guard: NetworkGuard | undefined,
  view: VmView,
  [source, target]: readonly [Target | undefined, Target],
): string | null {
  if (guard === undefined) return null;
  const networks = partsOf(networksOf(view.activeSpec.nics));
  const lost = guard === 'steady' ? [] : cutOff(source?.offer, networks);
  const working = networks.filter((it) => !lost.includes(it));
  const [fault] = faultsOn(target.offer, working);
  if (fault !== undefined) return faultText(fault, target.host);
  if (guard === 'cards') return null;
  if (target.hasLostLink === true) return `${target.host} has lost its storage link`;
  if (guard === 'all') return null;
  const isSteady = (path: Path) => faults.isSteady(target.host, path, 'optional', clock.now());
  const areSteady = isSteady(storageLink) && networks.every(isSteady);
  return areSteady ? null : `a network of ${target.host} has been faulty lately`;
}
