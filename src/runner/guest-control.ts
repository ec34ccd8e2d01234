// Reboot, reset and device changes of a guest that runs on this host.

import { asHoldfastError, HoldfastError } from '../model/errors.ts';
import { affinityText, withSiteHosts } from '../model/ha/affinity.ts';
import { haService, protectionKey, readProtection } from '../model/ha/protection.ts';
import type { VmId } from '../model/ids.ts';
import { movingCards } from '../model/vm/card-state.ts';
import { cdromNames, cdromOf } from '../model/vm/vm.ts';
import type { Guest } from '../ports/guests.ts';
import type { GuestControl } from './api.ts';
import { assertMayReboot, assertMayReset } from './ceph/restart-checks.ts';
import type { RunnerContext } from './context.ts';
import { changeHardware, type LocalVm } from './local-vms.ts';
import type { SharedParts } from './parts.ts';
import type { PowerOff } from './power-off.ts';
import type { Admission } from './start/admission.ts';
import type { Starter } from './start/start.ts';

interface Parts extends Pick<SharedParts, 'vms' | 'operations'> {
  readonly admission: Admission;
  readonly starter: Starter;
  readonly powerOff: PowerOff;
}

export function createGuestControl(
  { self, storage, emit, hostSites, cephPools }: RunnerContext,
  { vms, operations, admission, starter, powerOff }: Parts,
): GuestControl {
  function runningHere(vm: VmId): { entry: LocalVm; guest: Guest } {
    const entry = vms.get(vm);
    if (entry === undefined || entry.guest === null || entry.isLost) {
      const name = storage.vm(vm)?.name ?? vm;
      throw new HoldfastError('not-running', `VM ${name} is not running on ${self}`);
    }
    if (!entry.life.is('running') || entry.disks === null) {
      const state = entry.life.is('running') ? 'waiting for its disks' : entry.life.state;
      throw new HoldfastError('conflict', `VM ${entry.name} is ${state} on ${self}`);
    }
    operations.assertAllows(vm, 'devices');
    return { entry, guest: entry.guest };
  }

  /** A running guest is not shut down for a start that is known to fail. */
  async function assertCanRestart(entry: LocalVm): Promise<void> {
    const view = storage.vm(entry.vm);
    if (view === null) throw new HoldfastError('unknown-vm', `VM ${entry.name} was removed`);
    await assertMayReboot(cephPools, view.name, view.spec.disks);
    try {
      const affinity = view.spec.affinity && withSiteHosts(view.spec.affinity, hostSites());
      if (affinity?.required && affinity.hosts.length > 0 && !affinity.hosts.includes(self)) {
        throw new HoldfastError('conflict', `it may run only on ${affinityText(affinity)}`);
      }
      await admission.assertRestartable(entry, view);
    } catch (error) {
      const cause = asHoldfastError(error, 'internal');
      const advice = 'If another host can run it, stop it and start it';
      const text = `VM ${view.name} was not rebooted: ${cause.reason}. ${advice}`;
      throw new HoldfastError(cause.code, text, { hint: cause });
    }
  }

  function isProtected(vm: VmId): boolean {
    const { values } = storage.getMetadata(haService, protectionKey, [vm], 'namespace');
    return readProtection(values[0]?.value)?.protected === true;
  }

  return {
    async reboot(vm, beforeKill) {
      await starter.pending(vm);
      await assertCanRestart(runningHere(vm).entry);
      await (beforeKill?.() ?? operations.makeWay(vm, 'reboot'));
      const { entry } = runningHere(vm);
      const wasProtected = isProtected(vm);
      emit('vm.rebooting', `VM ${entry.name} is rebooting`, entry);
      if (!(await powerOff.shutDownForReboot(entry, beforeKill !== undefined))) {
        throw new HoldfastError('conflict', `VM ${entry.name} was stopped during its reboot`);
      }
      // As a start by HA, it is refused if another host has recorded a power-off while the lock was free.
      const isStillToProtect = storage.vm(vm)?.spec.protected === true;
      await starter.start(vm, { byHa: wasProtected && isStillToProtect });
    },
    async reset(vm) {
      await starter.pending(vm);
      const { entry, guest } = runningHere(vm);
      assertMayReset(cephPools, entry.name, storage.vm(vm)?.spec.disks ?? []);
      await changeHardware(entry, guest.reset());
      emit('vm.reset', `VM ${entry.name} was reset`, entry);
    },
    async syncCdrom(vm) {
      await starter.pending(vm);
      const { entry, guest } = runningHere(vm);
      for (const drive of cdromNames) {
        const cdrom = cdromOf(storage.vm(vm)?.spec ?? { disks: [] }, drive);
        if (cdrom === null) continue;
        await changeHardware(entry, guest.setCdromEjected(cdrom.ejected === true, drive));
      }
    },
    async syncPortRules(vm) {
      await starter.pending(vm);
      const [view, sync] = [storage.vm(vm), vms.get(vm)?.deviceSync];
      if (!view || !sync) return [];
      const kept = movingCards(view.activeSpec, view.spec).map(
        (card) => `${card} changes its network and its rules at the next start.`,
      );
      return [...(await sync.syncRules()), ...kept];
    },
    checkPortRules: async (vm) => (await vms.get(vm)?.deviceSync?.checkRules()) ?? [],
    async syncDevices(vm) {
      await starter.pending(vm);
      const ofCpu = (await vms.get(vm)?.cpuShare?.sync()) ?? [];
      if (vms.get(vm)?.deviceSync === null) return ofCpu;
      return [...ofCpu, ...((await runningHere(vm).entry.deviceSync?.sync()) ?? [])];
    },
  };
}
