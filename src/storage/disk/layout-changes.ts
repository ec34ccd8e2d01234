// Adds a mirror to an open disk's tree, removes one, or replaces a component. Each of these is one change of the disk's
// record (docs/protocols/policy.md). They run one at a time, because each begins with what the one before has left.

import type { ComponentId, HostId } from '../../model/ids.ts';
import type { Component } from '../../model/record.ts';
import type { Copy } from '../mirror/replica.ts';
import type { TreeMaker } from './build-layout.ts';
import type { DiskState } from './disk-state.ts';
import type { InSyncSet } from './in-sync-set.ts';
import type { RecordChanges } from './record-changes.ts';
import { replaced, withMirror, withoutMirror } from './record-steps.ts';

export class TreeChanges {
  private readonly state: DiskState;
  private readonly changes: RecordChanges;
  private readonly inSync: InSyncSet;
  private readonly make: TreeMaker;
  /** Called when there may be a copy to bring back. */
  private readonly onAbsent: () => void;
  private isUnderWay = false;

  constructor(
    state: DiskState,
    changes: RecordChanges,
    inSync: InSyncSet,
    make: TreeMaker,
    onAbsent: () => void,
  ) {
    this.state = state;
    this.changes = changes;
    this.inSync = inSync;
    this.make = make;
    this.onAbsent = onAbsent;
  }

  assertNone(): void {
    if (this.state.next !== null) throw this.state.inUse('another tree is being filled');
    if (this.isUnderWay) throw this.state.inUse('another change of its tree is under way');
  }

  /** Returns the copy of this component if it can be replaced at present; throws `conflict` otherwise. */
  replaceable(old: ComponentId): { readonly copy: Copy; readonly stripe: number } {
    const { state } = this;
    const stripe = state.mirrors.findIndex(({ copies }) =>
      copies.some(({ component }) => component.id === old),
    );
    const copy = state.mirrors[stripe]?.copies.find(({ component }) => component.id === old);
    const isFree = copy?.state === 'absent' && !copy.isReplaced && !state.syncs.has(old);
    if (copy === undefined || !isFree) throw state.inUse(`${old} is in use`);
    this.assertNone();
    return { copy, stripe };
  }

  async replaceCopy(old: ComponentId, added: Component): Promise<void> {
    const { state } = this;
    const { copy, stripe } = this.replaceable(old);
    copy.isReplaced = true;
    try {
      await this.alone(() =>
        this.changes.settled((current) => replaced(current, state.fence, old, added)),
      );
    } catch (error) {
      copy.isReplaced = false;
      throw error;
    }
    if (state.isClosed) return;
    const { probe, object } = state.options;
    probe.reached({ at: 'copy.replaced', object, component: added.id });
    state.mirror(stripe).replace(copy, this.make.copy(added, state.tree, stripe, 'absent'));
    this.onAbsent();
  }

  async addMirror(stripes: readonly Component[]): Promise<void> {
    const { state } = this;
    const { tree } = state;
    await this.alone(() =>
      this.changes.settled((current) => withMirror(current, state.fence, stripes)),
    );
    if (state.isClosed || state.tree !== tree) return;
    const { probe, object, name, onEvent } = state.options;
    probe.reached({ at: 'mirror.added', object, components: stripes.map(({ id }) => id) });
    for (const [stripe, component] of stripes.entries()) {
      state.mirror(stripe).add(this.make.copy(component, tree, stripe, 'absent'));
    }
    onEvent('copyAdded', `${name} gets one more copy, on ${hostsOf(stripes)}`);
    this.onAbsent();
  }

  async removeMirror(gone: ReadonlySet<ComponentId>): Promise<void> {
    const { state } = this;
    const { tree } = state;
    const leaving = state.copies.filter(({ component }) => gone.has(component.id));
    // The record may count a joining copy already.
    const counting = leaving.filter(({ state }) => state !== 'absent' && state !== 'syncing');
    const isFree = leaving.every((copy) => !copy.isReplaced && !state.reconciling.has(copy));
    const isSpare = counting.every((copy) => state.others(copy).some(isServing));
    if (!isFree || !isSpare || leaving.length < gone.size) {
      throw state.inUse('another copy is not in sync');
    }
    this.assertNone();
    // Nothing is sent to these copies any more, and writes wait until it is known that they do not count.
    for (const copy of leaving) {
      copy.isReplaced = true;
      if (counting.includes(copy)) copy.fail();
      else this.inSync.forgetSync(copy);
    }
    try {
      await this.alone(() =>
        this.changes.settled((current) => withoutMirror(current, state.fence, gone)),
      );
    } catch (error) {
      for (const copy of leaving) {
        copy.isReplaced = false;
        // The copies that were there at the beginning may be gone by now, so they are asked anew.
        copy.failingSinceMs = state.options.clock.now();
      }
      this.inSync.removeFailing();
      this.onAbsent();
      throw error;
    }
    if (state.isClosed || state.tree !== tree) return;
    const { probe, object, name, onEvent } = state.options;
    const components = leaving.map(({ component }) => component);
    probe.reached({ at: 'mirror.removed', object, components: components.map(({ id }) => id) });
    for (const copy of leaving) {
      state.syncs.delete(copy.component.id);
      copy.drop();
      for (const mirror of tree.mirrors) if (mirror.copies.includes(copy)) mirror.remove(copy);
    }
    for (const mirror of tree.mirrors) mirror.retryReads();
    onEvent('copyRemoved', `${name} does without its copy on ${hostsOf(components)}`);
  }

  private async alone<T>(change: () => Promise<T>): Promise<T> {
    this.assertNone();
    this.isUnderWay = true;
    try {
      return await change();
    } finally {
      this.isUnderWay = false;
    }
  }
}

function isServing(copy: Copy): boolean {
  return copy.state === 'inSync' && copy.isReady;
}

export function hostsOf(places: readonly { readonly host: HostId }[]): string {
  return [...new Set(places.map(({ host }) => host))].join(', ');
}
