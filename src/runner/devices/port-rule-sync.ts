// Makes the address filters and firewalls of a guest follow its VM's definition. Unlike a change of its devices, this
// waits for no migration or other operation.

import { asHoldfastError } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import { presentRules } from '../../model/vm/card-state.ts';
import { settlesWithin } from '../../ports/clock.ts';
import type { Guest } from '../../ports/guests.ts';
import type { GuestDevices } from '../../ports/hypervisor/guest-devices.ts';
import type { VmView } from '../../storage/api/storage.ts';
import type { RunnerContext } from '../context.ts';

type Context = Pick<RunnerContext, 'clock' | 'log'> & {
  readonly storage: Pick<RunnerContext['storage'], 'vm'>;
};

/** The guest's processors are stopped meanwhile. */
const beforeActivationMs = 2000;

export class PortRuleSync {
  readonly #log: Context['log'];
  readonly #devices: GuestDevices | undefined;
  #syncedVersion: number | null = null;
  #problem: string | null = null;
  #attempts = 0;

  constructor({ log }: Pick<Context, 'log'>, devices: GuestDevices | undefined) {
    this.#log = log;
    this.#devices = devices;
  }

  /** Makes the next `sync` ask the host's packet filter, which may have lost the rules since it loaded them. */
  forget(): void {
    this.#syncedVersion = null;
  }

  /** Returns why the guest does not have the rules of this definition, as a sentence; null if it has them. */
  async sync(view: VmView): Promise<string | null> {
    const { vm, name, spec } = view;
    const version = spec.version ?? 0;
    if (version === this.#syncedVersion) return null;
    const attempt = ++this.#attempts;
    this.#syncedVersion = null;
    try {
      await this.#devices?.setPortRules?.(presentRules(view));
      if (attempt === this.#attempts) this.#syncedVersion = version;
      this.#problem = null;
    } catch (error) {
      const { reason } = asHoldfastError(error);
      const problem = `The guest does not have its new address filters and firewalls yet: ${reason}.`;
      if (problem !== this.#problem) this.#log.warn(`${name}: ${problem}`, { vm });
      this.#problem = problem;
    }
    return this.#problem;
  }
}

/** For a guest whose memory has taken a while to arrive, in which its rules may have changed. If the new ones cannot be
 * loaded in time, it runs with those that it came with until they can. */
export async function catchUpRules(context: Context, vm: VmId, guest: Guest): Promise<void> {
  const view = context.storage.vm(vm);
  if (view === null) return;
  const synced = new PortRuleSync(context, guest.devices).sync(view);
  await settlesWithin(context.clock, beforeActivationMs, synced);
}
