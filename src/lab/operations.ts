// Applies the steps of planned operations to the lab. Requests run in the background, as they do in the simulator.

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
        migrationsText(
          await client.call('POST /v1/vms/:vm/migrate', {
            vm: step.vm,
            body: migrationRequestOf(step),
          }),
        ),
      );
    case 'cancelMigration':
      return ask(`the user of ${step.vm}`, async () => {
        await client.call('POST /v1/vms/:vm/migrate/cancel', { vm: step.vm });
        return 'it is cancelled';
      });
    case 'maintenance':
      return ask(administrator, async () =>
        maintenanceText(
          await client.call('PUT /v1/hosts/:host/maintenance', {
            host: step.host,
            body: maintenanceRequestOf(step),
          }),
        ),
      );
    case 'ha':
      return ask(administrator, async () =>
        armedText(
          await (step.armed
            ? client.call('POST /v1/ha/arm')
            : client.call('POST /v1/ha/disarm', { body: { forMs: step.forMs } })),
        ),
      );
    case 'timing':
      return ask(administrator, async () =>
        timingText(await client.call('PUT /v1/ha/timing', { body: { profile: step.profile } })),
      );
    case 'shutdownCluster':
      return ask(administrator, async () =>
        clusterShutdownText(await client.call('POST /v1/cluster/shutdown')),
      );
    case 'shutdown':
      return void shutDown(cluster.host(step.host), world);
    case 'protect':
      return ask(`the user of ${step.vm}`, async () => {
        const { protection } = await client.call('PATCH /v1/vms/:vm', {
          vm: step.vm,
          body: { protected: step.on },
        });
        return protection.status;
      });
    case 'addDisk':
      return ask(`the user of ${step.vm}`, async () => {
        await client.call('POST /v1/vms/:vm/disks', { vm: step.vm, body: diskRequestOf(step) });
        return 'the addition has begun';
      });
    case 'removeDisk':
      return ask(`the user of ${step.vm}`, async () => {
        await client.call('DELETE /v1/vms/:vm/disks/:disk', { vm: step.vm, disk: step.disk });
        return 'the removal has begun';
      });
    case 'resizeDisk':
      return ask(`the user of ${step.vm}`, async () => {
        await client.call('POST /v1/vms/:vm/disks/:disk/resize', {
          ...step,
          body: { addBytes: step.addBytes },
        });
        return 'the resize has begun';
      });
    case 'createSnapshot':
      return ask(`the user of ${step.vm}`, async () => {
        await client.call('POST /v1/vms/:vm/snapshots', {
          vm: step.vm,
          body: { name: step.snapshot },
        });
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
        await client.call('DELETE /v1/vms/:vm/snapshots/:snapshot', {
          vm: step.vm,
          snapshot: step.snapshot,
        });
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
