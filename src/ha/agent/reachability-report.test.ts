// A lookout does not tell of all VMs that were ever removed.

import { expect, it } from 'vitest';
import { VirtualClock } from '../../../test/support/virtual-ports.ts';
import { hostId, type VmId, vmId } from '../../model/ids.ts';
import type { Storage } from '../../storage/api/storage.ts';
import type { ProtectionView } from '../view/protection-view.ts';
import { ReachabilityReport } from './reachability-report.ts';

it('tells a new master only of VMs that were removed lately', () => {
  const clock = new VirtualClock();
  let there: VmId[] = [];
  const storage = {
    getMetadata: () => ({ values: [], lastKnown: [] }),
    reachableHosts: () => [hostId('h1')],
    accessibility: () => new Map(there.map((vm) => [vm, { accessible: true }])),
    vm: (vm: VmId) =>
      there.includes(vm)
        ? { revision: 1, lifecycle: 'ready', name: vm, lock: {}, dataHosts: [] }
        : null,
  } as unknown as Storage;
  const view = { of: () => ({ current: new Map() }) } as unknown as ProtectionView;
  const outlook = new ReachabilityReport({
    storage,
    view,
    clock,
    instance: 'i',
    notifyMaster() {},
  });
  const told = () => outlook.answer(hostId('h2'), { instance: null, since: 0 });
  for (let day = 0; day < 100; day += 1) {
    there = Array.from({ length: 10 }, (_, index) => vmId(`vm-${day}-${index}`));
    expect(told().vms.length + told().removed.length).toBeLessThanOrEqual(20);
    clock.advance(24 * 3_600_000);
  }
});
