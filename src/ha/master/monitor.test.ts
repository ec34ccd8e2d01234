import { expect, test } from 'vitest';
import type { ProtectionState } from '../../model/ha/protection.ts';
import { hostId, type VmId, vmId } from '../../model/ids.ts';
import { timings } from '../../model/limits.ts';
import { haLimits } from '../limits.ts';
import { Membership } from '../membership/membership.ts';
import type { VmAccess } from '../view/vm-access.ts';
import { Monitor } from './monitor.ts';

test('a VM that was switched off and removed is forgotten', () => {
  const states = new Map<VmId, ProtectionState>();
  for (const name of ['kept', 'removed']) {
    const state = { name, protected: false, epoch: 1, memoryBytes: 1, cpus: 1 };
    states.set(vmId(name), state as ProtectionState);
  }
  const self = hostId('h1');
  const vmAccess = {
    states: () => ({ current: states, lastKnown: new Map() }),
    vm: (vm: VmId) => (states.has(vm) ? { name: vm } : null),
  } as unknown as VmAccess;
  const membership = new Membership(self, timings);
  const monitor = new Monitor({
    self,
    vmAccess,
    membership,
    isDraining: () => false,
    onAttempts: () => undefined,
  });
  monitor.readStates();
  monitor.compare(0);
  states.delete(vmId('removed'));
  monitor.compare(haLimits.slowPollMs);
  expect(monitor.state(vmId('kept'))).not.toBe(null);
  expect(monitor.state(vmId('removed'))).toBe(null);
});
