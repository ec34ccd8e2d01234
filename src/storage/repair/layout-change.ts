// Changes a disk that this host has open towards its policy, one step at a time, and replaces copies for repair when a
// host is gone: components are made on other hosts, and the open disk takes them in.

import { asHoldfastError, HoldfastError, isError } from '../../model/errors.ts';
import type { EventType } from '../../model/events.ts';
import { componentId, type VmId } from '../../model/ids.ts';
import type { JsonValue } from '../../model/json.ts';
import {
  allComponents,
  type Blueprint,
  type Component,
  components,
  type DiskRecord,
  type NamespaceRecord,
} from '../../model/record.ts';
import type { Peer } from '../../peer/peer.ts';
import { type Clock, pause } from '../../ports/clock.ts';
import type { CreateComponent } from '../block/messages.ts';
import { isLeftover } from '../block/orphans.ts';
import type { Directory } from '../directory/directory.ts';
import type { OpenDisk } from '../disk/open-disk.ts';
import { isOfDevice } from '../mirror/replica.ts';
import type { UnfitDevices } from '../placement/device-backoff.ts';
import {
  blueprint,
  type PlacementHost,
  placeAnother,
  placeObject,
} from '../placement/placement.ts';
import { type Sites, sitesFor } from '../placement/sites.ts';
import { hostsOfOthers, type LayoutStep, layoutStep } from './layout-step.ts';

const createTimeoutMs = 60_000;
const abandonAgainMs = 5000;

export interface LayoutChange {
  /** The next step towards the policy, if there is one and this host has the disk open. */
  step(record: DiskRecord, vm: NamespaceRecord): (() => Promise<void>) | null;
  /** Whether the component's device refused it at the last attempt, as far as this host knows. */
  wasRefused(record: DiskRecord, component: Component): boolean;
  /** Makes a component and puts it in the place of one that does not count; false if the disk is not open here. */
  replaceCopy(record: DiskRecord, old: Component, place: Place): Promise<boolean>;
  /** Asks all copies of the disk for an answer, so that silent ones are removed from the in-sync set. While nobody
   * writes to the disk, nothing else would find them. */
  askCopies(record: DiskRecord): void;
}

type Place = Pick<Component, 'host' | 'store'>;

export function createLayoutChange(options: {
  readonly peer: Peer;
  readonly clock: Clock;
  readonly unfit: UnfitDevices;
  readonly directory: Directory;
  /** Null: the disk is not open here. */
  readonly openDisk: (record: DiskRecord) => OpenDisk | null;
  readonly placementHosts: () => PlacementHost[];
  readonly isAway: (component: Component) => boolean;
  readonly isLost: (component: Component) => boolean;
  readonly sites: Sites;
  readonly emit: (
    type: EventType,
    text: string,
    vm: { readonly vm: VmId; readonly name: string },
  ) => void;
}): LayoutChange {
  const { peer } = options;

  async function make(record: DiskRecord, component: Component, isThick: boolean): Promise<void> {
    const request: CreateComponent = {
      component: component.id,
      object: record.id,
      sizeBytes: component.sizeBytes,
      store: component.store,
      mustCopyAll: true,
      ...(isThick ? { thick: true } : {}),
    };
    const body = request as unknown as JsonValue;
    const begunAtMs = options.clock.now();
    await peer
      .ask(component.host, 'component.create', body, createTimeoutMs)
      .catch((error: unknown) => {
        if (isOfDevice(asHoldfastError(error))) options.unfit.note(component.store, begunAtMs);
        throw error;
      });
  }

  /** Makes the components, then calls `name` to put them into the record. If that fails they are removed: nobody else
   * knows that they are of no use, and their host would keep room for them as long as the disk is open. */
  async function makeFor(
    record: DiskRecord,
    added: readonly Component[],
    name: () => Promise<void>,
  ): Promise<void> {
    try {
      const isThick = record.blueprint.thick === true;
      await Promise.all(added.map((one) => make(record, one, isThick)));
      await name();
    } catch (error) {
      // The disk may have the components after all if it was closed or fenced meanwhile; the next opening finds out.
      const mayHave = isError(error, 'stopped') || isError(error, 'fenced');
      if (!mayHave) for (const one of added) void abandon(record, one);
      throw error;
    }
  }

  async function abandon(record: DiskRecord, { id, host }: Component): Promise<void> {
    while (options.openDisk(record) !== null) {
      try {
        await peer.ask(host, 'component.abandon', { component: id }, createTimeoutMs);
        return;
      } catch {
        await pause(options.clock, abandonAgainMs);
      }
    }
  }

  async function makeAll(record: DiskRecord, tree: Blueprint): Promise<void> {
    const isThick = tree.thick === true;
    await Promise.all(components(tree).map((component) => make(record, component, isThick)));
  }

  /** Chooses the place of one more mirror, which is like the others. */
  function placeMirror({ id, blueprint: tree, policy }: DiskRecord) {
    const [model] = tree.mirrors;
    if (model === undefined) throw new HoldfastError('internal', `${id} has no mirror`);
    const taken = hostsOfOthers(tree);
    const sizeBytes = model.stripes.reduce((sum, one) => sum + one.sizeBytes, 0);
    const wish = { ...policy, stripes: model.stripes.length };
    return { model, ...placeAnother(options.placementHosts(), taken, sizeBytes, wish) };
  }

  /** Whether another mirror would be at a better site than the present ones: there may be no room. */
  function wouldSpread(record: DiskRecord): boolean {
    try {
      return options.sites.isBetter(placeMirror(record).host, [...hostsOfOthers(record.blueprint)]);
    } catch {
      return false;
    }
  }

  async function addMirror(record: DiskRecord, disk: OpenDisk): Promise<void> {
    const { model, host, store, stores } = placeMirror(record);
    const mirror = record.blueprint.mirrors.length;
    const suffix = disk.newSuffix();
    const stripes = model.stripes.map((one, stripe) => ({
      id: componentId(`${record.id}.m${mirror}.s${stripe}.${suffix}`),
      host,
      store: stores[stripe] ?? store,
      sizeBytes: one.sizeBytes,
    }));
    await makeFor(record, stripes, () => disk.addMirror(stripes));
  }

  async function restripe(record: DiskRecord, disk: OpenDisk): Promise<void> {
    const { policy, sizeBytes } = record;
    const present = components(record.blueprint).map(({ host }) => host);
    const placed = placeObject(policy, sizeBytes, options.placementHosts(), [...new Set(present)]);
    const tree = blueprint(record.id, policy, sizeBytes, placed.dataHosts);
    const suffix = disk.newSuffix();
    const next: Blueprint = {
      ...tree,
      mirrors: tree.mirrors.map(({ stripes }) => ({
        stripes: stripes.map((one) => ({ ...one, id: componentId(`${one.id}.${suffix}`) })),
      })),
    };
    await disk.restripe(next, () => makeAll(record, next));
  }

  async function take(record: DiskRecord, step: LayoutStep, disk: OpenDisk): Promise<void> {
    switch (step.kind) {
      case 'restripe':
        return restripe(record, disk);
      case 'giveUp':
        return disk.giveUpNext(step.next, 'its policy asks for something else');
      case 'addMirror':
      case 'spread':
        return addMirror(record, disk);
      case 'removeMirror':
        // The mirrors that stay may be gone without anybody having noticed: then another step is the next one.
        if (!(await disk.askCopies())) {
          throw new HoldfastError('conflict', 'not all copies that count answer');
        }
        // That may have taken long, and the policy may ask for all mirrors again.
        if (options.directory.disk(record.id)?.revision !== record.revision) {
          throw new HoldfastError('conflict', 'its record was changed meanwhile');
        }
        await disk.removeMirror(step.gone);
    }
  }

  // Hosts are told to drop components that the record does not name any more. A host that is away now will hear of this
  // record only, and can not tell from it alone that no later record names them.
  options.directory.onChange((record, previous) => {
    if (record.kind !== 'disk' || previous?.kind !== 'disk') return;
    if (options.openDisk(record) === null) return;
    const named = allComponents(record).map(({ id }) => id);
    for (const one of allComponents(previous)) {
      if (!named.includes(one.id) && !isLeftover(one.id, record, null)) void abandon(record, one);
    }
  });

  return {
    step(record) {
      const disk = options.openDisk(record);
      if (disk === null) return null;
      const { next } = record;
      const isFilling = disk.filling() !== null;
      // The directory may not know yet what this host itself has done.
      if (next === undefined && isFilling) return null;
      // The tree was given up while the record could not be reached, so the record still names it.
      if (next !== undefined && !isFilling) return () => disk.giveUpNext(next, 'nobody fills it');
      const sites = sitesFor(record, options.sites);
      const step = layoutStep(record, { self: peer.self, ...options, sites });
      if (step === null || (step.kind === 'spread' && !wouldSpread(record))) return null;
      return () => take(record, step, disk);
    },
    wasRefused: (record, { id }) => options.openDisk(record)?.wasRefused(id) === true,
    askCopies(record) {
      void options.openDisk(record)?.askCopies();
    },
    async replaceCopy(record, old, { host, store }) {
      const disk = options.openDisk(record);
      if (disk === null) return false;
      disk.assertReplaceable(old.id);
      const [inTree = old.id] = /^.*\.m\d+\.s\d+/.exec(old.id) ?? [];
      const id = componentId(`${inTree}.${disk.newSuffix()}`);
      const added: Component = { id, host, store, sizeBytes: old.sizeBytes };
      await makeFor(record, [added], () => disk.replaceCopy(old.id, added));
      return true;
    },
  };
}
