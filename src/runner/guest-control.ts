// What users ask of a guest that runs on this host, besides switching it off: reboot, reset, and the CD-ROM drive.

import { asHoldfastError, HoldfastError } from '../model/errors.ts';
import type { Epoch, HostId, VmId } from '../model/ids.ts';
import { haService, protectionKey, readProtection } from '../model/protection.ts';
import { cdromOf } from '../model/vm/vm.ts';
import type { Guest } from '../ports/guests.ts';
import type { Storage, VmView } from '../storage/api/storage.ts';
import type { Emit } from '../telemetry/event-log.ts';
import type { StartOptions } from './api.ts';
import type { LocalVm, LocalVms } from './local-vms.ts';
import type { PowerOff } from './power-off.ts';

export interface GuestControl {
  /** Shuts the guest down and starts the VM again here, with its present definition. The VM stays protected throughout:
   * if this host fails or cannot start it, HA starts it elsewhere. */
  reboot(vm: VmId): Promise<void>;
  reset(vm: VmId): Promise<void>;
  /** Brings the guest's CD-ROM drive in line with the VM's definition. */
  syncCdrom(vm: VmId): Promise<void>;
}

export function createGuestControl(options: {
  readonly self: HostId;
  readonly vms: LocalVms;
  readonly storage: Storage;
  readonly powerOff: PowerOff;
  readonly emit: Emit;
  readonly start: (vm: VmId, options: StartOptions) => Promise<Epoch>;
  /** Resolves when no start of the VM is in progress. */
  readonly settled: (vm: VmId) => Promise<unknown>;
  /** Throws if this host could not start the VM as it is defined now. */
  readonly assertRestartable: (entry: LocalVm, view: VmView) => Promise<void>;
  /** Ends the guest and releases the lock, and leaves the protection as it is. */
  readonly release: (entry: LocalVm) => Promise<void>;
}): GuestControl {
  const { self, vms, storage, powerOff, emit } = options;

  function runningHere(vm: VmId): { entry: LocalVm; guest: Guest } {
    const entry = vms.entries.get(vm);
    if (entry === undefined || entry.guest === null || entry.isLost) {
      const name = storage.vm(vm)?.name ?? vm;
      throw new HoldfastError('not-running', `VM ${name} is not running on ${self}`);
    }
    if (!entry.life.is('running') || entry.disks === null) {
      const state = entry.life.is('running') ? 'waiting for its disks' : entry.life.state;
      throw new HoldfastError('conflict', `VM ${entry.name} is ${state} on ${self}`);
    }
    return { entry, guest: entry.guest };
  }

  /** A running guest is not shut down for a start that is known to fail. */
  async function assertCanComeBack(entry: LocalVm): Promise<void> {
    const view = storage.vm(entry.vm);
    if (view === null) throw new HoldfastError('unknown-vm', `VM ${entry.name} was removed`);
    try {
      const { affinity } = view.spec;
      if (affinity?.required === true && !affinity.hosts.includes(self)) {
        throw new HoldfastError('conflict', `it may run only on ${affinity.hosts.join(', ')}`);
      }
      await options.assertRestartable(entry, view);
    } catch (error) {
      const { code, message } = asHoldfastError(error, 'internal');
      const why = message.replace(`VM ${view.name}: `, '');
      const advice = 'To move it to another host, stop it and start it';
      throw new HoldfastError(code, `VM ${view.name} was not rebooted: ${why}. ${advice}`);
    }
  }

  function isProtected(vm: VmId): boolean {
    const { values } = storage.getMetadata(haService, protectionKey, [vm], 'namespace');
    return readProtection(values[0]?.value)?.protected === true;
  }

  return {
    async reboot(vm) {
      await options.settled(vm);
      await assertCanComeBack(runningHere(vm).entry);
      const { entry } = runningHere(vm);
      const wasProtected = isProtected(vm);
      emit('vm.rebooting', `VM ${entry.name} is rebooting`, entry);
      if (!(await powerOff.shutDownToRestart(entry, options.release))) {
        throw new HoldfastError('conflict', `VM ${entry.name} was stopped during its reboot`);
      }
      // As a start by HA, it is refused if another host has recorded a power-off while the lock was free.
      const isStillToProtect = storage.vm(vm)?.spec.protected === true;
      await options.start(vm, { byHa: wasProtected && isStillToProtect });
    },
    async reset(vm) {
      await options.settled(vm);
      const { entry, guest } = runningHere(vm);
      await guest.reset();
      emit('vm.reset', `VM ${entry.name} was reset`, entry);
    },
    async syncCdrom(vm) {
      await options.settled(vm);
      const { guest } = runningHere(vm);
      const cdrom = cdromOf(storage.vm(vm)?.spec ?? { disks: [] });
      if (cdrom !== null) await guest.setCdromEjected(cdrom.ejected === true);
    },
  };
}
