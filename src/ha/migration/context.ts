// What the parts of the migration queue get from the rest of HA.

import type { Migration } from '../../model/ha/migration.ts';
import type { HostId } from '../../model/ids.ts';
import { isDisarmed } from '../../model/settings/settings.ts';
import type { TypedPeer } from '../../peer/typed-peer.ts';
import type { HaContext } from '../context.ts';
import type { FaultHistory } from '../networks/fault-history.ts';
import type { Target } from '../placement/placement.ts';
import type { Targets } from '../targets.ts';
import type { MigrationMessages } from './messages.ts';

export interface MigrationContext extends Omit<HaContext, 'peer'> {
  readonly peer: TypedPeer<MigrationMessages>;
  /** As configured. */
  readonly failAfterMs: number;
  /** The master that this host follows; null if there is none, or if this host is stopped or has just stalled. */
  readonly master: () => HostId | null;
  /** The hosts of this partition, less the starts that are under way, but without regard to the queue. */
  readonly targets: () => readonly Target[];
  readonly placement: Pick<Targets, 'rules' | 'ruledVms'>;
  readonly faults: FaultHistory;
  readonly hasStalledSince: (atMs: number) => boolean;
}

/** Why nothing is migrated automatically; null if VMs may be. */
export function standstillOf({ settings, clock }: MigrationContext): string | null {
  if (isDisarmed(settings, clock.wallTime())) return 'HA is disarmed';
  return settings.get('shutdown') === null ? null : 'the cluster is shutting down';
}

/** The daemon that runs on a host of this partition; null if the host has failed, or has sent no VM list yet. */
export function instanceOf(context: MigrationContext, host: HostId): string | null {
  if (host === context.self) return context.instance;
  const member = context.membership.member(host);
  return member?.condition === 'failed' ? null : (member?.list?.instance ?? null);
}

/** The source reports a guest as paused once its lock transfer has been undecided for as long as a lease lasts. */
export function awaitsVoters({ membership }: MigrationContext, { vm, phase }: Migration): boolean {
  return phase === 'switching' && membership.vms.report(vm)?.row.state === 'paused';
}
