// Applies the steps of planned operations to the lab. Requests run in the background, as they do in the simulator.

import { clusterShutdown, setMaintenance } from '../api/client/maintenance.ts';
import { addDisk, removeDisk } from '../api/client/operations/disk-changes.ts';
import { resizeDisk } from '../api/client/operations/disk-resize.ts';
import { armHa, disarmHa, setTimingProfile } from '../api/client/operations/ha.ts';
import { cancelMigration, migrateVm } from '../api/client/operations/migration.ts';
import { createSnapshot, removeSnapshot } from '../api/client/operations/snapshots.ts';
import {
  diskRequestOf,
  maintenanceRequestOf,
  migrationRequestOf,
  type OperationStep,
} from '../scenario/operations/step-kinds.ts';
import {
  armedText,
  clusterShutdownText,
  maintenanceText,
  migrationsText,
  timingText,
} from '../scenario/operations/text.ts';
import type { ScenarioVm, Step } from '../scenario/scenario.ts';
import type { LabHost } from './host.ts';
import { follow, type World } from './world.ts';

const administrator = 'the administrator';

export function applyOperation(step: Step & OperationStep, world: World): void {
  const { cluster, idOf } = world;
  const via = 'via' in step ? step.via : null;
  const client = via === null ? cluster.client : cluster.host(via).client;
  const ask = (who: string, call: () => Promise<string>) => follow(world, step, who, call());
  switch (step.kind) {
    case 'migrate':
      return ask(`the user of ${step.vm}`, async () =>
        migrationsText(await migrateVm(client, step.vm, migrationRequestOf(step))),
      );
    case 'cancelMigration':
      return ask(`the user of ${step.vm}`, async () => {
        await cancelMigration(client, step.vm);
        return 'it is cancelled';
      });
    case 'maintenance':
      return ask(administrator, async () =>
        maintenanceText(await setMaintenance(client, step.host, maintenanceRequestOf(step))),
      );
    case 'ha':
      return ask(administrator, async () =>
        armedText(await (step.armed ? armHa(client) : disarmHa(client, step.forMs))),
      );
    case 'timing':
      return ask(administrator, async () =>
        timingText(await setTimingProfile(client, step.profile)),
      );
    case 'shutdownCluster':
      return ask(administrator, async () =>
        clusterShutdownText(await clusterShutdown(client).run()),
      );
    case 'shutdown':
      return void shutDown(cluster.host(step.host), world);
    case 'protect':
      return ask(`the user of ${step.vm}`, async () => {
        const { protection } = await client.changeVm(step.vm, { protected: step.on });
        return protection.status;
      });
    case 'addDisk':
      return ask(`the user of ${step.vm}`, async () => {
        await addDisk(client, step.vm, diskRequestOf(step));
        return 'the addition has begun';
      });
    case 'removeDisk':
      return ask(`the user of ${step.vm}`, async () => {
        await removeDisk(client, step.vm, step.disk);
        return 'the removal has begun';
      });
    case 'resizeDisk':
      return ask(`the user of ${step.vm}`, async () => {
        await resizeDisk(client, step, { addBytes: step.addBytes });
        return 'the resize has begun';
      });
    case 'createSnapshot':
      return ask(`the user of ${step.vm}`, async () => {
        await createSnapshot(client, step.vm, { name: step.snapshot });
        return 'the snapshot has begun';
      });
    case 'backup':
    case 'clone':
    case 'suspend':
    case 'moveDisk':
    case 'setVm':
    case 'revertSnapshot':
      throw new Error(`${step.kind} is for the simulator only`);
    case 'removeSnapshot':
      return ask(`the user of ${step.vm}`, async () => {
        await removeSnapshot(client, step.vm, step.snapshot);
        return 'the removal has begun';
      });
    case 'setLoad': {
      const vm = cluster.scenario.vms.find(({ name }) => name === step.vm) as ScenarioVm;
      for (const { control } of cluster.hosts) control.setLoad(idOf(vm.name), vm, step);
      return;
    }
    case 'failStart':
      for (const { name, control } of cluster.hosts) {
        if (step.on?.includes(name) !== false) control.failStarts(idOf(step.vm), step.forMs);
      }
      return;
  }
}

async function shutDown(host: LabHost, { cluster, trace, signal }: World): Promise<void> {
  try {
    const outcome = await host.shutDown((error) => trace(`${host.name} is not drained: ${error}`));
    if (outcome === 'interrupted' || signal.aborted) return;
    trace(`${host.name} ${outcome === 'off' ? 'powers off' : 'reboots'}`);
    if (outcome === 'off') return;
    await host.powerOn();
    cluster.startDaemon(host);
  } catch (error) {
    if (!signal.aborted) trace(`${host.name} cannot shut down: ${String(error)}`);
  }
}
