// Adds a mirror or the successor of one stripe to an open disk's layout, removes either, or replaces a component. Each of
// these is one change of the disk's record (docs/internals/protocols/policy.md). They run one at a time, because each begins
// with what the one before has left.

import type { ComponentId, HostId } from '../../model/ids.ts';
import { replicaCount } from '../../model/policy.ts';
import { type Component, type DiskRecord, placedComponents } from '../../model/record.ts';
import type { Replica } from '../mirror/replica.ts';
import { mayBeInSet } from '../mirror/replica-states.ts';
import type { LayoutBuilder } from './build-layout.ts';
import type { DiskState } from './disk-state.ts';
import type { InSyncSet } from './in-sync-set.ts';
import type { RecordChanges } from './record-changes.ts';
import { replaced, withMirror, withoutMirror, withSuccessor } from './record-steps.ts';

export class LayoutChanges {
  private readonly state: DiskState;
  private readonly changes: RecordChanges;
  private readonly inSync: InSyncSet;
  private readonly builder: LayoutBuilder;
  /** Called when there may be a replica to resync. */
  private readonly onAbsent: () => void;
  private isUnderWay = false;

  constructor(
    state: DiskState,
    changes: RecordChanges,
    inSync: InSyncSet,
    builder: LayoutBuilder,
    onAbsent: () => void,
  ) {
    this.state = state;
    this.changes = changes;
    this.inSync = inSync;
    this.builder = builder;
    this.onAbsent = onAbsent;
  }

  assertNone(): void {
    if (this.state.target !== null)
      throw this.state.conflict('the disk is being copied to a new layout');
    if (this.isUnderWay) throw this.state.conflict('another layout change is in progress');
  }

  /** Returns the replica of this component if it can be replaced now; throws `conflict` otherwise. */
  replaceable(old: ComponentId): { readonly replica: Replica; readonly stripe: number } {
    const { state } = this;
    const stripe = state.mirrors.findIndex(({ replicas }) =>
      replicas.some(({ component }) => component.id === old),
    );
    const replica = state.mirrors[stripe]?.replicas.find(({ component }) => component.id === old);
    const isFree =
      replica?.state === 'absent' && !replica.facts.isLeaving && !state.resyncs.has(old);
    if (replica === undefined || !isFree) throw state.conflict(`${old} is in use`);
    this.assertNone();
    return { replica, stripe };
  }

  async replaceReplica(old: ComponentId, added: Component): Promise<void> {
    const { state } = this;
    const { replica, stripe } = this.replaceable(old);
    replica.note('leaves');
    try {
      await this.alone(() =>
        this.changes.commit((current) => replaced(current, state.fence, old, added)),
      );
    } catch (error) {
      replica.note('stays');
      throw error;
    }
    if (state.isClosed) return;
    const { probe, object } = state.options;
    probe.reached({ at: 'copy.replaced', object, component: added.id });
    const successor = this.builder.replica(added, state.layout, stripe, 'absent');
    successor.note('created');
    state.mirror(stripe).replace(replica, successor);
    this.onAbsent();
  }

  addMirror(stripes: readonly Component[]): Promise<void> {
    return this.add(stripes, (current) => withMirror(current, this.state.fence, stripes));
  }

  addSuccessor(old: ComponentId, added: Component): Promise<void> {
    return this.add([added], (current) => withSuccessor(current, this.state.fence, old, added));
  }

  private async add(
    stripes: readonly Component[],
    step: (current: DiskRecord) => DiskRecord | null,
  ): Promise<void> {
    const { state } = this;
    const { layout } = state;
    const { policy, blueprint } = await this.alone(() => this.changes.commit(step));
    if (state.isClosed || state.layout !== layout) return;
    const { probe, object, name, onEvent } = state.options;
    probe.reached({ at: 'mirror.added', object, components: stripes.map(({ id }) => id) });
    for (const { id, stripe } of placedComponents(blueprint)) {
      const component = stripes.find((one) => one.id === id);
      if (component === undefined) continue;
      const mirror = state.mirror(stripe);
      const added = this.builder.replica(component, layout, stripe, 'absent');
      const had = mirror.replicas.filter((one) => one.facts.repairsBelow === undefined).length;
      // A disk that was created while a host was down gets its second copy in this way.
      added.note('added', Math.min(replicaCount(policy), Math.max(2, had)));
      added.note('created');
      mirror.add(added);
    }
    onEvent(
      'copyAdded',
      `Added a replica of ${this.partOf(stripes)}${name} on ${hostsOf(stripes)}`,
    );
    this.onAbsent();
  }

  async removeMirror(gone: ReadonlySet<ComponentId>): Promise<void> {
    const { state } = this;
    const { layout } = state;
    const leaving = state.replicas.filter(({ component }) => gone.has(component.id));
    // A joining replica may be in the in-sync set already.
    const inSyncSet = leaving.filter(({ state }) => mayBeInSet(state));
    const isFree = leaving.every(
      (replica) => !replica.facts.isLeaving && !state.reconciling.has(replica),
    );
    const isSpare = inSyncSet.every((replica) => state.others(replica).some(isServing));
    if (!isFree || !isSpare || leaving.length < gone.size) {
      throw state.conflict('another replica is not in sync');
    }
    this.assertNone();
    // Nothing is sent to these replicas any more, and writes wait until it is known that they have left the in-sync
    // set.
    for (const replica of leaving) {
      replica.note('leaves');
      if (inSyncSet.includes(replica)) replica.fail();
      else this.inSync.cancelResync(replica);
    }
    try {
      await this.alone(() =>
        this.changes.commit((current) => withoutMirror(current, state.fence, gone)),
      );
    } catch (error) {
      for (const replica of leaving) {
        replica.note('stays');
        // The replicas that were there at the beginning may be gone by now, so they are probed again.
        replica.note('condemned');
      }
      this.inSync.removeFailing();
      this.onAbsent();
      throw error;
    }
    if (state.isClosed || state.layout !== layout) return;
    const { probe, object, name, onEvent } = state.options;
    const components = leaving.map(({ component }) => component);
    probe.reached({ at: 'mirror.removed', object, components: components.map(({ id }) => id) });
    for (const replica of leaving) {
      state.resyncs.delete(replica.component.id);
      replica.drop();
      for (const mirror of layout.mirrors)
        if (mirror.replicas.includes(replica)) mirror.remove(replica);
    }
    for (const mirror of layout.mirrors) mirror.retryReads();
    const what = `${this.partOf(components)}${name}`;
    onEvent('copyRemoved', `Removed the replica of ${what} on ${hostsOf(components)}`);
  }

  private partOf({ length }: readonly Component[]): string {
    return length < this.state.mirrors.length ? 'one stripe of ' : '';
  }

  /** Runs a change during which no other begins. */
  async alone<T>(change: () => Promise<T>): Promise<T> {
    this.assertNone();
    this.isUnderWay = true;
    try {
      return await change();
    } finally {
      this.isUnderWay = false;
    }
  }
}

function isServing(replica: Replica): boolean {
  return replica.state === 'inSync' && replica.isReady;
}

export function hostsOf(places: readonly { readonly host: HostId }[]): string {
  return [...new Set(places.map(({ host }) => host))].join(', ');
}
