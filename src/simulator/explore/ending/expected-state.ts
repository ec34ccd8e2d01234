// The expected state after all healing: which VMs must run (those whose newest committed record is protected and whose
// objects are reachable), and that no orphans are left. It is derived from the committed records, not from what hosts
// report.

import { protectionOf } from '../../../model/ha/protection.ts';
import type { VmId } from '../../../model/ids.ts';
import { isQuorum, type NamespaceRecord, type ObjectRecord } from '../../../model/record.ts';
import { qcow2LayersOf } from '../../../model/snapshots/chain.ts';
import { diskMovesKey, readMoveState } from '../../../model/storage/disk-move.ts';
import { isInBin } from '../../../model/storage/kept-spares.ts';
import { isKept } from '../../../model/storage/recycle-bin.ts';
import { awaitsContent } from '../../../model/vm/import-mark.ts';
import { liveRestoreOf } from '../../../model/vm/snapshot.ts';
import { hardDisks, objectDisks, runnerService, specOf } from '../../../model/vm/vm.ts';
import { initialVoting } from '../../../storage/objects/remove.ts';
import type { Ledger } from '../../checkers/ledger.ts';
import type { Expected } from '../../checkers/liveness.ts';
import { isGivenUp } from '../../checkers/restart-limits.ts';
import type { World } from '../../world/world.ts';
import { stripesOf } from '../budget.ts';

/** Returns a function that says whether the hosts that answer can decide about an object, and have its data. `lost`:
 * hosts whose main disk is not the one with which the objects were made, and further devices that are gone. */
export function reachable(
  world: World,
  ledger: Ledger,
  lost: ReadonlySet<string>,
): (record: ObjectRecord) => boolean {
  const holds = ({ host, store }: { readonly host: string; readonly store: string }) =>
    world.machine(host).host !== null && !lost.has(host) && !lost.has(store);
  return (record) => {
    if (!isQuorum(record, holds)) return false;
    const joint = ledger.joint(record.id);
    if (joint !== null && !isQuorum(joint, holds)) return false;
    if (record.kind !== 'disk') return true;
    return stripesOf(record).every((copies) =>
      copies.some((one) => record.inSync.includes(one.id) && holds(one)),
    );
  };
}

/** `hasPlace`: whether the VM runs, or its placement rules allow a host that is up and has the memory. */
export function expectedVms(
  ledger: Ledger,
  isReachable: (record: ObjectRecord) => boolean,
  hasPlace: (vm: VmId) => boolean,
): Expected[] {
  const wanted = ledger.namespaces().flatMap((record) => {
    const state = protectionOf(record);
    return state?.protected === true && !isGivenUp(record) ? [{ record, state }] : [];
  });
  const able = wanted.filter(
    ({ record }) =>
      hasPlace(record.vm) &&
      objectsOf(ledger, record).every((one) => one !== null && isReachable(one)),
  );
  const names = new Set(able.map(({ record }) => record.name));
  // VMs that start after one that cannot run wait for it, for longer than a run lasts. That one may also have been
  // powered off by a host that has been unreachable since.
  for (const record of ledger.namespaces()) {
    const isOff = !wanted.some((it) => it.record.vm === record.vm) && isReachable(record);
    if (!isOff && !names.has(record.name)) dropFollowers(record.name);
  }
  // A VM that was made twice, by hosts that did not know of each other's, cannot be asked for by name.
  const all = ledger.namespaces().map(({ name }) => name);
  for (const name of all) if (all.indexOf(name) !== all.lastIndexOf(name)) names.delete(name);
  return [...names].map((name) => ({ name, shouldRun: true }));

  function dropFollowers(of: string): void {
    for (const { record, state } of able) {
      if (state.after?.includes(of) !== true || !names.delete(record.name)) continue;
      dropFollowers(record.name);
    }
  }
}

/** What is left of creations and removals that were broken off, although it could have been cleared away by now. */
export function orphanProblems(
  ledger: Ledger,
  isReachable: (record: ObjectRecord) => boolean,
): string[] {
  const halfMade = ledger
    .namespaces()
    .filter((record) => !isKept(record) && !awaitsContent(record))
    .filter(isReachable)
    // Only its voters can tell that a disk was never created.
    .filter((record) =>
      record.disks.every((id) =>
        isReachable(ledger.record(id) ?? { ...record, ...initialVoting(record, id) }),
      ),
    );
  const orphans = ledger
    .disks()
    .filter((disk) => ledger.namespace(disk.vm) === null && isReachable(disk));
  return [
    ...halfMade.map(({ name, lifecycle }) => `${name} is left half-way: ${lifecycle}`),
    ...orphans.map(({ name, vm }) => `${name} of VM ${vm} exists, but the VM does not`),
  ];
}

/** What changes of disks have left unfinished. Call it only if no host is permanently lost. */
export function diskChangeProblems(world: World, ledger: Ledger): string[] {
  const strays = ledger
    .disks()
    .filter(({ id, vm }) => ledger.namespace(vm)?.disks.includes(id) === false)
    .filter(({ id, vm }) => !isInBin(ledger.namespace(vm), id))
    .map(({ name, vm }) => `an object ${name} of VM ${vm} exists, but is none of its disks`);
  const ofVms = ledger.namespaces().flatMap((record) => {
    const { spares, changed } = readMoveState(record.metadata[runnerService]?.[diskMovesKey]);
    const wanted = hardDisks(specOf(record).disks ?? [])
      .map(({ name }) => name)
      .sort()
      .join();
    const guests =
      changed === undefined
        ? []
        : world.machines.flatMap(({ guests }) => guests.get(record.vm) ?? []);
    return [
      ...spares
        .filter(({ role }) => role !== 'binned')
        .map(({ role, disk }) => `${record.name} keeps a ${disk.name} as ${role}`),
      ...guests
        .filter(({ state, diskNames }) => state === 'running' && diskNames.sort().join() !== wanted)
        .map(
          ({ diskNames }) => `the guest of ${record.name} has ${diskNames.join()}, not ${wanted}`,
        ),
    ];
  });
  return [...strays, ...ofVms];
}

/** What the work on snapshots has left unfinished. Call it only if no host is permanently lost. */
export function snapshotProblems(world: World, ledger: Ledger): string[] {
  return ledger.namespaces().flatMap((record) => {
    if (record.binned !== undefined) return []; // its work goes on when it is restored
    const { disks = [], snapshots = [] } = specOf(record);
    const unsettled = snapshots.filter(({ state }) => state !== 'ready');
    const orphans = objectDisks(disks).filter(
      ({ snapshot }) => snapshot !== undefined && !snapshots.some(({ id }) => id === snapshot),
    );
    const wanted = hardDisks(disks).flatMap(({ name }) => qcow2LayersOf({ disks }, name));
    const names = wanted.map(({ name }) => name).sort();
    const had = world.machines
      .flatMap(({ guests }) => guests.get(record.vm) ?? [])
      .filter(({ state }) => state === 'running')
      .map(({ layers }) => Object.values(layers.names).flat().sort().join());
    return [
      ...(liveRestoreOf({ snapshots }) ? [`the live restore of ${record.name} does not end`] : []),
      ...unsettled.map(({ name, state }) => `snapshot ${name} of ${record.name} is left ${state}`),
      ...orphans.map(({ name }) => `${record.name} keeps ${name} without its snapshot`),
      ...had
        .filter((layers) => layers !== names.join())
        .map(
          (layers) =>
            `the guest of ${record.name} has the layers [${layers}], not [${names.join()}]`,
        ),
    ];
  });
}

function objectsOf(ledger: Ledger, record: NamespaceRecord): (ObjectRecord | null)[] {
  return [record, ...record.disks.map((disk) => ledger.record(disk))];
}
