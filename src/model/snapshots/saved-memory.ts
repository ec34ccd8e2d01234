// A suspended VM is off, and one of its objects has the memory from which its next start continues. That object is its own
// `memory`, or that of a snapshot to which it was reverted. See docs/internals/protocols/saved-memory.md.

import { HoldfastError } from '../errors.ts';
import { action, advise, type Hint } from '../facts/action.ts';
import { type StoragePolicy, strongestFirst } from '../policy.ts';
import { attachmentOf } from '../vm/disk-settings.ts';
import {
  hardDisks,
  isObjectDisk,
  type ObjectDisk,
  objectDisks,
  type SavedMemory,
  startFields,
  type VmSpec,
} from '../vm/vm.ts';

/** The entry in a record's `needs`. */
export const savedMemoryNeed = 'checkpoints';

/** The name of the object that `vm suspend` writes. */
export const memoryName = 'memory';

const MiB = 2 ** 20;

export type SavedMemoryObject = ObjectDisk & { readonly checkpoint: SavedMemory };

/** The object from which the VM's next start continues; null if it boots. */
export function savedMemoryOf({
  disks = [],
}: Partial<Pick<VmSpec, 'disks'>>): SavedMemoryObject | null {
  return disks.find((disk): disk is SavedMemoryObject => 'checkpoint' in disk) ?? null;
}

/** The definition that the VM's next start uses. Saved memory continues with the hardware that it was saved with. */
export function nextStartSpec({ spec, activeSpec }: Record<'spec' | 'activeSpec', VmSpec>): VmSpec {
  return savedMemoryOf(spec) === null ? spec : activeSpec;
}

/** The guest has ended for `vm suspend`, or is about to. Unlike a revert, that ends the VM's protection. */
export function isSuspendedByUser(spec: Partial<Pick<VmSpec, 'disks'>>): boolean {
  return savedMemoryOf(spec)?.name === memoryName;
}

export function assertNotSuspended(spec: Partial<Pick<VmSpec, 'name' | 'disks'>>): void {
  if (savedMemoryOf(spec) === null) return;
  throw new HoldfastError('conflict', `VM ${spec.name} is suspended`, {
    hint: resumeOrDiscard(spec),
  });
}

export function resumeOrDiscard({ name }: Partial<Pick<VmSpec, 'name'>>): Hint {
  return advise`Resume it with ${action('POST /v1/vms/:vm/resume', { vm: name })}, or discard its saved memory with ${action('POST /v1/vms/:vm/stop', { vm: name, body: { force: true } })}.`;
}

/** Saved memory survives what any hard disk of the VM survives. The namespace object stands for the disks outside the store.
 * Without those it counts for one failure, because its own policy follows that of the memory. */
export function memoryPolicy(disks: VmSpec['disks'], namespace: StoragePolicy): StoragePolicy {
  const most = disks.every(isObjectDisk) ? 1 : Number.POSITIVE_INFINITY;
  const least = { ...namespace, failuresToTolerate: Math.min(most, namespace.failuresToTolerate) };
  const policies = [...objectDisks(hardDisks(disks)).map((it) => it.policy), least];
  const [strongest = least] = policies.sort(strongestFirst);
  const { thick: _, ...policy } = strongest;
  return policy;
}

/** An empty, thin object for the memory of a guest that runs with `active`. Its size allows for one pass over the memory
 * while the guest runs, one when it has stopped, and its devices. */
export function memoryObject(name: string, active: VmSpec, namespace: StoragePolicy): ObjectDisk {
  const policy = memoryPolicy(active.disks, namespace);
  const sizeBytes = (Math.ceil((2.05 * active.memoryBytes) / MiB) + 128) * MiB;
  return { name, sizeBytes, policy, media: 'memory' };
}

/** `active`: the definition that the guest runs with. */
export function newSavedMemory(active: VmSpec, savedAtMs: number): SavedMemory {
  const present = startFields.filter((field) => active[field] !== undefined);
  const attachments = hardDisks(active.disks).map((disk) => [disk.name, attachmentOf(disk)]);
  return {
    savedAtMs,
    values: Object.fromEntries(present.map((field) => [field, active[field]])),
    attachments: Object.fromEntries(attachments),
  };
}

/** The next start boots. The objects stay. */
export function withoutSavedMemory(spec: VmSpec): VmSpec {
  const disks = spec.disks.map((disk) => {
    if (!isObjectDisk(disk)) return disk;
    const { checkpoint: _, ...object } = disk;
    return object;
  });
  return { ...spec, disks };
}

export function withoutMemoryObject(spec: VmSpec): VmSpec {
  return { ...spec, disks: spec.disks.filter(({ name }) => name !== memoryName) };
}
