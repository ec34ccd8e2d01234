// Applies the steps of planned operations to the simulated world.

import type { Manager } from '../../manager/api.ts';
import {
  diskRequestOf,
  maintenanceRequestOf,
  migrationRequestOf,
  type OperationStep,
  storageNameOf,
} from '../../scenario/operations/step-kinds.ts';
import {
  armedText,
  clusterShutdownText,
  maintenanceText,
  migrationsText,
  timingText,
} from '../../scenario/operations/text.ts';
import type { World } from '../world/world.ts';
import { ask, type Request } from './requests.ts';

const administrator = 'the administrator';

export function applyOperation(world: World, step: OperationStep): Request {
  switch (step.kind) {
    case 'setLoad': {
      const load = world.load(step.vm);
      if (step.cpu !== null) load.setCpuShare(step.cpu, world.time.now());
      if (step.memory !== null) load.memoryShare = step.memory;
      return null;
    }
    case 'failStart':
      for (const { name, startsFailUntilMs } of world.machines) {
        if (step.on?.includes(name) === false) continue;
        startsFailUntilMs.set(step.vm, world.time.now() + (step.forMs ?? Number.POSITIVE_INFINITY));
      }
      return null;
    case 'maintenance':
      return ask(world, administrator, step.via, async ({ maintenance }) =>
        maintenanceText(await maintenance.set(step.host, maintenanceRequestOf(step))),
      );
    case 'ha':
      return ask(world, administrator, step.via, async ({ ha }) =>
        armedText(await (step.armed ? ha.arm() : ha.disarm({ forMs: step.forMs }))),
      );
    case 'timing':
      return ask(world, administrator, step.via, async ({ ha }) =>
        timingText(await ha.setTimingProfile(step.profile)),
      );
    case 'shutdownCluster':
      return ask(world, administrator, step.via, async ({ shutdown }) =>
        clusterShutdownText(await shutdown.cluster()),
      );
    case 'shutdown':
      world.machine(step.host).shutDown();
      return null;
    default:
      return ask(world, `the user of ${step.vm}`, step.via, (manager) =>
        asUser(world, manager, step),
      );
  }
}

type UserStep = Extract<OperationStep, { readonly vm: string; readonly via: string | null }>;

/** Resolves with what the user sees. */
async function asUser(world: World, manager: Manager, step: UserStep): Promise<string> {
  const { vm } = step;
  const { migrations, snapshots } = manager;
  const truth = () => world.vm({ vm: manager.vm(vm).id, name: vm, disks: [] }).truth;
  switch (step.kind) {
    case 'migrate':
      return migrationsText(await migrations.start(vm, migrationRequestOf(step)));
    case 'cancelMigration':
      await migrations.cancel(vm);
      return 'it is cancelled';
    case 'protect':
      return (await manager.changeVm(vm, { protected: step.on })).protection.status;
    case 'setVm':
      await manager.changeVm(vm, {
        ...(step.memoryBytes !== null && { memoryBytes: step.memoryBytes }),
        ...(step.tag !== null && { addTags: [step.tag] }),
      });
      return 'it is changed';
    case 'addDisk':
      await manager.addDisk(vm, diskRequestOf(step), null);
      return 'the addition has begun';
    case 'removeDisk':
      await manager.removeDisk(vm, step.disk, null);
      return 'the removal has begun';
    case 'resizeDisk':
      await manager.resizeDisk(vm, step.disk, { addBytes: step.addBytes }, null);
      return 'the resize has begun';
    case 'moveDisk':
      await manager.moveDisk(vm, step.disk, { to: storageNameOf(step.to) }, null);
      return 'the move has begun';
    case 'createSnapshot':
      await snapshots.create(vm, { name: step.snapshot }, null);
      return 'the snapshot has begun';
    case 'revertSnapshot':
      await snapshots.revert(vm, step.snapshot, true, null);
      return 'the revert has begun';
    case 'removeSnapshot':
      await snapshots.remove(vm, step.snapshot, null);
      return 'the removal has begun';
    case 'suspend':
      await manager.suspendVm(vm, null);
      return 'the suspend has begun';
    case 'backup':
      await manager.createBackup(
        manager.vm(vm).id,
        { repository: world.copies.expectBackup(truth()) },
        null,
      );
      return 'the backup has begun';
    case 'clone':
      world.copies.expectClone(step.as, truth());
      await manager.cloneVm(manager.vm(vm).id, { name: step.as }, null);
      return 'the clone has begun';
  }
}
