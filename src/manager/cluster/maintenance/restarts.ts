// Takes the VMs with PCI or USB devices off this host. They cannot migrate, so each is shut down while its record says that
// it is to run. HA then starts it where a device is free, or here once the host is back. No daemon has to remember that.

import type { VmId } from '../../../model/ids.ts';
import { operationRules } from '../../../model/operations/conflicts.ts';
import { passedDevicesText } from '../../../model/passthrough/immobility.ts';
import { sum } from '../../../model/primitives/totals.ts';
import { isDisarmed } from '../../../model/settings/settings.ts';
import { shutdownGraceOf } from '../../../model/vm/shutdown-grace.ts';
import type { RunningVm } from '../../../runner/api.ts';
import type { RemainingVm } from '../../../schema/cluster/maintenance.ts';
import type { HostContext } from '../../context/host.ts';
import { leavingLast } from './device-order.ts';
import { OrderedStop } from './ordered-stop.ts';
import type { LeaveReason, Origins } from './origins.ts';
import type { TemporaryProtection } from './temporary-protection.ts';

type Delay = Pick<RemainingVm, 'state' | 'problem'>;

/** After this long, a record that cannot be written blocks the VM. */
const recordingMs = 10_000;

export class Restarts {
  readonly #context: HostContext;
  readonly #origins: Origins;
  readonly #protection: TemporaryProtection;
  readonly #unrecordedSinceMs = new Map<VmId, number>();
  /** The guests that are shut down together, in the reverse of their start order. */
  #batch: { readonly vms: ReadonlySet<VmId>; readonly stop: OrderedStop } | null = null;
  #reason: LeaveReason | null = null;

  constructor(context: HostContext, origins: Origins, protection: TemporaryProtection) {
    this.#context = context;
    this.#origins = origins;
    this.#protection = protection;
  }

  /** The devices that keep the guest from migrating, as a clause; null if it has none. */
  devicesOf(vm: VmId): string | null {
    return passedDevicesText(this.#context.storage.vm(vm)?.activeSpec ?? {});
  }

  advance(reason: LeaveReason | null): void {
    const { runner, clock, timings } = this.#context;
    this.#reason = reason;
    const due = runner.running().filter((row) => this.#isDue(row));
    const unrecorded = due.filter((row) => !this.#protection.secure(row));
    for (const vm of this.#unrecordedSinceMs.keys())
      if (!unrecorded.some((row) => row.vm === vm)) this.#unrecordedSinceMs.delete(vm);
    for (const { vm } of unrecorded)
      if (!this.#unrecordedSinceMs.has(vm)) this.#unrecordedSinceMs.set(vm, clock.now());
    const ready = this.#nextOf(due.filter((row) => !unrecorded.includes(row)));
    if (!ready.some(({ vm }) => this.#batch?.vms.has(vm))) this.#batch = null;
    const isComplete = unrecorded.every(({ vm }) => this.#isUnrecordable(vm));
    if (this.#batch === null && ready.length > 0 && isComplete) {
      const vms = new Set(ready.map(({ vm }) => vm));
      const graceOf = (vm: VmId) => shutdownGraceOf(this.#context.storage.vm(vm)?.spec, timings);
      const stop = new OrderedStop(this.#context, {
        totalMs: sum(ready.map(({ vm }) => graceOf(vm))),
        guests: () => runner.running().filter(({ vm }) => vms.has(vm)),
        covers: (vm) => vms.has(vm) && this.#isReady(vm),
        prepare: (row) => this.#announce(row),
      });
      this.#batch = { vms, stop };
    }
    this.#batch?.stop.advance();
  }

  /** Why a guest with devices is not shut down yet; null if nothing holds that up. */
  delayOf(vm: VmId): Delay | null {
    if (!this.#isUnrecordable(vm)) return this.#obstacle(vm);
    const problem = `${this.devicesOf(vm)}, and its restart cannot be recorded`;
    return { state: 'blocked', problem };
  }

  /** The shutdown of a host waits for no consent and no operation. */
  #obstacle(vm: VmId): Delay | null {
    const { self, settings, runner, clock } = this.#context;
    if (this.#reason === 'shutdown') return null;
    const devices = this.devicesOf(vm);
    if (settings.get('maintenance', self)?.allowRestart !== true) {
      const problem = `${devices}, so it leaves only by a restart (--allow-restart accepts that)`;
      return { state: 'blocked', problem };
    }
    if (isDisarmed(settings, clock.wallTime())) {
      const problem = `${devices}, and HA is disarmed, so nothing would start it again`;
      return { state: 'blocked', problem };
    }
    const work = runner.operations.busyWith(vm);
    if (work === null || operationRules[work.kind].yields) return null;
    return { state: 'pending', problem: work.text };
  }

  #nextOf(ready: readonly RunningVm[]): RunningVm[] {
    const { runner, storage } = this.#context;
    const stopping = runner.running().filter(({ state }) => state === 'stopping');
    const last = leavingLast([...ready, ...stopping].flatMap(({ vm }) => storage.vm(vm) ?? []));
    return ready.filter(({ vm }) => !last.some((it) => it.vm === vm));
  }

  #isDue({ vm, state, migratingTo }: RunningVm): boolean {
    if (this.#reason === null || state !== 'running' || migratingTo !== undefined) return false;
    return this.devicesOf(vm) !== null && this.#obstacle(vm) === null;
  }

  #isReady(vm: VmId): boolean {
    const row = this.#context.runner.running().find((it) => it.vm === vm);
    return row !== undefined && this.#isDue(row) && this.#protection.secure(row);
  }

  #isUnrecordable(vm: VmId): boolean {
    return this.#context.clock.now() - (this.#unrecordedSinceMs.get(vm) ?? Infinity) >= recordingMs;
  }

  async #announce({ vm, name }: RunningVm): Promise<void> {
    const { self, emit } = this.#context;
    const reason = this.#reason ?? 'maintenance';
    await this.#origins.record([vm], reason);
    if (!this.#isReady(vm)) return;
    const text = `VM ${name} is shut down for the ${reason} of ${self}, because ${this.devicesOf(vm)}`;
    emit('vm.leavesByRestart', text, { vm, name });
  }
}
