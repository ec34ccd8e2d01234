// Protection state in files instead of in each VM's own namespace object. HA still writes and reads metadata; this
// decorator turns that into writes and reads of a file, of which there are four kinds. In the product, a write is
// conditional on the VM's lock within the same change. No file can offer that: the best it can do is not to replace a
// newer entry with an older one.

import type { HaStorage } from '../../ha/api.ts';
import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import {
  haService,
  type ProtectionState,
  protectionKey,
  readProtection,
} from '../../model/ha/protection.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import type { JsonValue } from '../../model/json.ts';
import type { SetCondition } from '../../storage/api/storage.ts';
import type { Shared } from './shared.ts';

export type States = ReadonlyMap<VmId, ProtectionState>;

export interface ProtectionFile {
  /** The states that can be read here now; null if the file cannot be read. */
  read(): States | null;
  /** Rejects with `inaccessible` or `lock-held` (to be tried again), or with `conflict` (final). */
  write(vm: VmId, state: ProtectionState, condition?: SetCondition): Promise<void>;
  /** The VM has been powered off by its user. */
  switchedOff(vm: VmId, state: ProtectionState): Promise<void>;
  /** Calls the listener with the VMs whose state in the file has changed. */
  watch(listener: (vms: readonly VmId[]) => void): void;
  /** The VM whose accessibility is that of the file; null: there is none. */
  readonly vm: VmId | null;
  /** The file is the VM's namespace object, so a start by HA can still depend on its state. */
  readonly guardsStarts: boolean;
  /** This host becomes or ceases to be master. */
  elected?(): void;
  abdicated?(): void;
}

/** Refuses a state that must not replace the known one: an older epoch, or a delayed protection of a VM that has been
 * powered off since. */
export function assertNewer(vm: VmId, known: ProtectionState | undefined, wanted: ProtectionState) {
  if (newest(known, wanted) === wanted) return;
  throw new HoldfastError('conflict', `VM ${vm}: the file has a newer entry (${known?.epoch})`);
}

/** Returns the state of the later power-on; of the same power-on, the one that ends it; `b` if both say the same. */
export function newest<
  A extends ProtectionState | undefined,
  B extends ProtectionState | undefined,
>(a: A, b: B): A | B {
  if (a === undefined || b === undefined) return a ?? b;
  if (a.epoch !== b.epoch) return a.epoch > b.epoch ? a : b;
  return !a.protected && b.protected ? a : b;
}

export function statesIn(content: Readonly<Record<string, JsonValue>>): Map<VmId, ProtectionState> {
  const states = new Map<VmId, ProtectionState>();
  for (const [vm, value] of Object.entries(content)) {
    const state = readProtection(value);
    if (state !== null) states.set(vm as VmId, state);
  }
  return states;
}

/** Finds the VMs whose state has changed since the last call. */
export class Differences {
  #last: States = new Map();

  since(now: States): VmId[] {
    const before = this.#last;
    this.#last = now;
    return [...now].flatMap(([vm, state]) => {
      const old = before.get(vm);
      const isSame = old?.epoch === state.epoch && old.protected === state.protected;
      return isSame ? [] : [vm];
    });
  }
}

/** A storage whose protection state is in the file. `noted`: what this host, as master, has received and could not
 * write yet. */
export function storeInFile(options: {
  readonly self: HostId;
  readonly storage: HaStorage;
  readonly file: Omit<ProtectionFile, 'watch'>;
  /** The listeners also learn of changes of `noted`. */
  readonly watch: ProtectionFile['watch'];
  readonly noted: () => States;
  readonly shared: Shared;
}): HaStorage {
  const { storage, file, noted } = options;
  const isProtection = (service: string, key: string) =>
    service === haService && key === protectionKey;
  return {
    ...storage,
    async setMetadata(vm, service, key, value, condition) {
      const state = isProtection(service, key) ? readProtection(value) : null;
      if (state === null) return storage.setMetadata(vm, service, key, value, condition);
      await countRefused(options.shared, options.self, vm, state, async () => {
        assertNewer(vm, noted().get(vm), state);
        await file.write(vm, state, condition);
      });
    },
    getMetadata(service, key, vms, scope) {
      if (!isProtection(service, key)) return storage.getMetadata(service, key, vms, scope);
      const values = new Map<VmId, JsonValue>();
      for (const [vm, state] of file.read() ?? []) values.set(vm, { ...state });
      for (const [vm, state] of noted()) {
        const written = readProtection(values.get(vm)) ?? undefined;
        if (newest(written, state) === state) values.set(vm, { ...state });
      }
      const all = [...values].map(([vm, value]) => ({ vm, value }));
      return { values: all, lastKnown: [], objectReads: 0 };
    },
    // The voters of the VM's own object do not know its protection state, so it counts as protected.
    lockStatus: async (vm) => ({ ...(await storage.lockStatus(vm)), isProtected: true }),
    watchMetadata(service, listener) {
      if (service === haService) options.watch(listener);
      else storage.watchMetadata(service, listener);
    },
    watchAccessibility(listener) {
      storage.watchAccessibility((vms) => {
        // Once the file is accessible, the protection of every VM can be read and written again.
        const isFileBack = file.vm !== null && vms.includes(file.vm);
        listener(isFileBack ? storage.vms().map((view) => view.vm) : vms);
      });
    },
  };
}

/** Counts an update that is refused once, however often it is repeated. */
export async function countRefused(
  shared: Shared,
  self: HostId,
  vm: VmId,
  state: ProtectionState,
  write: () => Promise<void>,
): Promise<void> {
  try {
    await write();
  } catch (error) {
    const { code } = asHoldfastError(error);
    const update = `${self} ${vm} ${state.epoch} ${state.protected}`;
    if (code !== 'conflict' && code !== 'unknown-vm' && shared.isNew(`refused ${update}`)) {
      shared.counters.protectionUpdatesRefused += 1;
    }
    throw error;
  }
}
