// Builds the mirrors and replicas that a blueprint describes, and routes the replicas' events to the parts of the disk
// that handle them.

import type { HoldfastError } from '../../model/errors.ts';
import type { ComponentId, HostId } from '../../model/ids.ts';
import { limits } from '../../model/limits.ts';
import { type Blueprint, type Component, componentsOfStripe } from '../../model/record.ts';
import { isDamage } from '../block/messages.ts';
import { allRegions, RegionSet } from '../block/region-set.ts';
import { diskOffset } from '../block/stripe-map.ts';
import type { Marks } from '../mirror/marks.ts';
import { Mirror } from '../mirror/mirror.ts';
import { Replica } from '../mirror/replica.ts';
import { mayBeInSet, type ReplicaState } from '../mirror/replica-states.ts';
import type { DiskState } from './disk-state.ts';
import type { InSyncSet } from './in-sync-set.ts';
import { type Layout, layoutOf } from './target-layout.ts';

const maxRepairEvents = 32;
const repairWindowMs = 60_000;

export class LayoutBuilder {
  private readonly state: DiskState;
  private readonly inSync: InSyncSet;
  /** Called when there are regions to be cleared later. */
  private readonly onDirty: () => void;
  private repairs = { sinceMs: Number.NEGATIVE_INFINITY, count: 0 };

  constructor(state: DiskState, inSync: InSyncSet, onDirty: () => void) {
    this.state = state;
    this.inSync = inSync;
    this.onDirty = onDirty;
  }

  /** `mayBeEmpty`: the layout may be aborted, and then nobody needs what is written to it. */
  layout(
    blueprint: Blueprint,
    stateOf: (component: ComponentId) => ReplicaState,
    mayBeEmpty = false,
  ): Layout {
    const { options, partialBlocks } = this.state;
    const { clock, gate } = options;
    const mirrors: Mirror[] = [];
    const layout = layoutOf(blueprint, mirrors);
    for (let stripe = 0; stripe < (blueprint.mirrors[0]?.stripes.length ?? 0); stripe += 1) {
      const replicas = componentsOfStripe(blueprint, stripe).map((component) =>
        this.replica(component, layout, stripe, stateOf(component.id)),
      );
      mirrors.push(
        new Mirror(replicas, {
          clock,
          gate,
          canUnmap: blueprint.thick !== true,
          mayBeEmpty,
          onDirty: this.onDirty,
          keepsMarks: () => this.state.keepsMarks,
          partials: {
            isEmpty: () => partialBlocks.isEmpty,
            at: (offset) => partialBlocks.at(offsetOnDisk(layout, stripe, offset)),
          },
          onBadBlock: (offset, hosts, error) =>
            this.onBadBlock(layout, stripe, offset, hosts, error),
          onReadable: (offset, length) => this.onReadable(layout, stripe, offset, length),
        }),
      );
    }
    return layout;
  }

  replica(
    component: Component,
    layout: Layout,
    stripe: number,
    replicaState: ReplicaState,
  ): Replica {
    const { fence, options } = this.state;
    const { peer, clock, timings, isAtOwnSite } = options;
    this.state.unreadable.stores.add(component.store);
    return new Replica(component, replicaState, {
      peer,
      clock,
      timings,
      fence,
      isAtOwnSite,
      isThick: layout.blueprint.thick === true,
      versions: () => (layout.mirrors[stripe] as Mirror).versions,
      isReconciling: (replica) => this.state.reconciling.has(replica),
      mustBeProven: () => this.state.isProven,
      isLast: (replica) =>
        mayBeInSet(replica.state) &&
        this.state.others(replica).every((one) => !mayBeInSet(one.state) || one.opening.isDamaged),
      onDamage: (replica, error) => this.state.noteDamage(replica, error),
      onMended: (replica, damage, isAccepted) =>
        this.onMended(layout.mirrors[stripe] as Mirror, replica, damage, isAccepted),
      onFault: (replica, fault, error) => this.inSync.onFault(replica, fault, error),
      onLoss: (replica) => this.inSync.onLoss(replica),
      onRefused: (replica, error) => this.inSync.onRefused(replica, error),
      onIllegal: (replica, event) => this.inSync.onIllegal(replica, event),
      onReady: (one, marks) => {
        const mirror = layout.mirrors[stripe] as Mirror;
        mirror.retryReads();
        if (marks.active.size > 0) settle(mirror, one, marks);
      },
    });
  }

  /** Reads all of the last replica, which lists the blocks that are lost. Any other is read by its resync. */
  private onMended(mirror: Mirror, replica: Replica, damage: string, isAccepted: boolean): void {
    if (replica.state === 'absent') return this.state.noteDamage(replica, { message: damage });
    const { name, onEvent, clock } = this.state.options;
    const { host, sizeBytes } = replica.component;
    const outcome = isAccepted
      ? 'Its blocks are accepted as they are'
      : 'No other replica is in sync, so the blocks that can be proven are used';
    onEvent('replicaDamaged', `${name} on ${host}: ${damage}. ${outcome}`);
    // The disk may still be being opened.
    clock.after(1000, () => mirror.settle(new RegionSet(allRegions(sizeBytes)), replica));
  }

  /** `error`: no replica has the block right. Null: it was repaired. */
  private onBadBlock(
    layout: Layout,
    stripe: number,
    offset: number,
    hosts: readonly HostId[],
    error: HoldfastError | null,
  ): void {
    const { mirrors, options, unreadable } = this.state;
    const where = `${options.name}: the block at offset ${offset}${mirrors.length > 1 ? ` of stripe ${stripe}` : ''} on ${hosts.join(', ')}`;
    if (error === null) {
      this.onReadable(layout, stripe, offset, limits.blockBytes);
      return this.onRepaired(layout.mirrors[stripe] as Mirror, hosts, where);
    }
    if (!unreadable.add(offsetOnDisk(layout, stripe, offset))) return;
    const at =
      options.layer !== undefined
        ? 'a block of this layer'
        : `the block at offset ${offsetOnDisk(layout, stripe, offset)}`;
    options.onEvent(
      'unreadable',
      `${options.name}: ${at} on ${hosts.join(', ')} is corrupt or unreadable, and no other replica has it; more may follow. Reads of such a block fail until it is overwritten`,
    );
  }

  private onRepaired(mirror: Mirror, hosts: readonly HostId[], where: string): void {
    const { clock, onEvent } = this.state.options;
    if (clock.now() - this.repairs.sinceMs > repairWindowMs)
      this.repairs = { sinceMs: clock.now(), count: 0 };
    this.repairs.count += 1;
    if (this.repairs.count > maxRepairEvents) return;
    const text = `${where} was corrupt or unreadable, and was repaired from another replica`;
    if (this.repairs.count < maxRepairEvents) return onEvent('repaired', text);
    onEvent('repaired', `${text}. Further repairs within a minute get no event`);
    // So many bad blocks suggest that a file is damaged as a whole.
    for (const replica of mirror.replicas.filter(({ component }) => hosts.includes(component.host)))
      replica.upkeep.inspect().catch((error: unknown) => {
        if (isDamage(error) && !this.state.isClosed) this.inSync.onDamage(replica, error);
      });
  }

  private onReadable(layout: Layout, stripe: number, offset: number, length: number): void {
    const { unreadable } = this.state;
    if (unreadable.isEmpty) return;
    const { blockBytes } = limits;
    const { stripeBytes } = layout.blueprint;
    // A partial write leaves a bad block bad.
    const end = Math.floor((offset + length) / blockBytes) * blockBytes;
    for (let at = Math.ceil(offset / blockBytes) * blockBytes; at < end;) {
      const bytes = Math.min(end - at, stripeBytes - (at % stripeBytes));
      unreadable.delete(offsetOnDisk(layout, stripe, at), bytes);
      at += bytes;
    }
  }
}

function offsetOnDisk({ mirrors, blueprint }: Layout, stripe: number, offset: number): number {
  return diskOffset(mirrors.length, blueprint.stripeBytes, stripe, offset);
}

/** A replica whose daemon was restarted has marks that were cleared before, and may not know for certain what it holds there. */
function settle(mirror: Mirror, replica: Replica, { active, isUnsettled }: Marks): void {
  if (replica.state !== 'inSync') return; // all that the replica may lack is copied to it anyway
  mirror.markDirty(active);
  if (isUnsettled) mirror.settle(active, replica);
}
