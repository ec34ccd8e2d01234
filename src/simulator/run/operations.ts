// Applies the steps of planned operations to the simulated world.

import {
  diskRequestOf,
  maintenanceRequestOf,
  migrationRequestOf,
  type OperationStep,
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
    case 'migrate':
      return ask(world, `the user of ${step.vm}`, step.via, async ({ migrations }) =>
        migrationsText(await migrations.start(step.vm, migrationRequestOf(step))),
      );
    case 'cancelMigration':
      return ask(world, `the user of ${step.vm}`, step.via, async ({ migrations }) => {
        await migrations.cancel(step.vm);
        return 'it is cancelled';
      });
    case 'protect':
      return ask(world, `the user of ${step.vm}`, step.via, async (manager) => {
        const { protection } = await manager.changeVm(step.vm, { protected: step.on });
        return protection.status;
      });
    case 'addDisk':
      return ask(world, `the user of ${step.vm}`, step.via, async (manager) => {
        await manager.addDisk(step.vm, diskRequestOf(step), null);
        return 'the addition has begun';
      });
    case 'removeDisk':
      return ask(world, `the user of ${step.vm}`, step.via, async (manager) => {
        await manager.removeDisk(step.vm, step.disk, null);
        return 'the removal has begun';
      });
    case 'resizeDisk':
      return ask(world, `the user of ${step.vm}`, step.via, async (manager) => {
        await manager.resizeDisk(step.vm, step.disk, { addBytes: step.addBytes }, null);
        return 'the resize has begun';
      });
    case 'createSnapshot':
      return ask(world, `the user of ${step.vm}`, step.via, async ({ snapshots }) => {
        await snapshots.create(step.vm, { name: step.snapshot }, null);
        return 'the snapshot has begun';
      });
    case 'revertSnapshot':
      return ask(world, `the user of ${step.vm}`, step.via, async ({ snapshots }) => {
        await snapshots.revert(step.vm, step.snapshot, true, null);
        return 'the revert has begun';
      });
    case 'removeSnapshot':
      return ask(world, `the user of ${step.vm}`, step.via, async ({ snapshots }) => {
        await snapshots.remove(step.vm, step.snapshot, null);
        return 'the removal has begun';
      });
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
  }
}
