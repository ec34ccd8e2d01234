// The disk providers on virtual time. test/e2e/ceph.test.ts runs the same suite on a real Ceph.

import { describe } from 'vitest';
import { accessOf } from '../../../../src/model/storage/storage.ts';
import { createStoreProvider } from '../../../../src/runner/providers/store-provider.ts';
import { cephDefinition } from '../../../../src/simulator/world/ceph/ceph.ts';
import { VirtualProvider } from '../../../../src/simulator/world/ceph/provider.ts';
import { MachineClock, Process } from '../../../../src/simulator/world/process.ts';
import { conformanceBytes, providerConformance } from '../../../support/provider-conformance.ts';
import { storage, WebOnCeph } from './web-on-ceph.ts';

describe('the built-in store', () => {
  providerConformance(async () => {
    const { cluster, manager } = await WebOnCeph.empty();
    const disks = [{ sizeBytes: conformanceBytes }];
    const { id } = await cluster.wait(
      manager.createVm({ name: 'web', memoryBytes: 2 ** 27, disks }),
    );
    await cluster.run(1000);
    const provider = createStoreProvider({
      objects: (vm) => manager.objects(vm === undefined ? {} : { vm }),
    });
    const settle = <T>(call: Promise<T>) => cluster.wait(call);
    return { provider, existing: `${id}/disk0`, missing: `${id}/disk1`, settle };
  });
});

describe('the model of Ceph', () => {
  providerConformance(async () => {
    const { cluster, ceph } = await WebOnCeph.empty();
    ceph.addImage('existing', conformanceBytes);
    const { time } = cluster.world;
    const process = new Process(time, new MachineClock(time, 0));
    const access = accessOf(storage, cephDefinition);
    const provider = new VirtualProvider(ceph, cluster.machine('host-1').name, process, access);
    const settle = <T>(call: Promise<T>) => cluster.wait(call);
    return { provider, existing: 'existing', missing: 'missing', settle };
  });
});
