// The model of Ceph on virtual time. test/e2e/ceph.test.ts runs the same suite on a real Ceph.

import { describe } from 'vitest';
import { accessOf } from '../../../../src/model/storage/storage.ts';
import { cephDefinition } from '../../../../src/simulator/world/ceph/ceph.ts';
import { VirtualProvider } from '../../../../src/simulator/world/ceph/provider.ts';
import { MachineClock, Process } from '../../../../src/simulator/world/process.ts';
import { conformanceBytes, providerConformance } from '../../../support/provider-conformance.ts';
import { storage, WebOnCeph } from './web-on-ceph.ts';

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
