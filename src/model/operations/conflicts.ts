// The table of operations on a VM, and what happens when two of them meet. A VM is busy with at most one. The runner
// enforces the table (src/runner/operations/), and docs/reference/operations.md is generated from it.

/** From the lowest. Of those that wait for a VM, the highest goes first. A failover, start or stop outranks them all. */
export const ranks = ['background', 'scheduled', 'user', 'evacuation'] as const;
export type Rank = (typeof ranks)[number];

export interface OperationRule {
  /** Its name in the manual. */
  readonly title: string;
  /** Completes "VM web has to wait: ...". */
  readonly busy: string;
  readonly power: 'running' | 'off' | 'any';
  /** `open`: it lasts until its user ends it. */
  readonly duration: 'short' | 'long' | 'open';
  /** What it does to the content of a stopped VM's disks. `changes` is refused while the VM is suspended. */
  readonly content: 'reads' | 'keeps' | 'changes';
  /** Like one that only `reads`, it changes nothing that a guest would read. The next backup of a stopped VM reads
   * everything after any other. */
  readonly keepsData?: true;
  /** The disks that must answer, because QEMU drains them and cannot be interrupted then. `osds`: the RBD images,
   * like `ceph`, but only the guest's own connection to Ceph's OSDs counts. */
  readonly drains?: 'osds' | 'ceph' | 'all';
  /** It frees space in Ceph, and leaves the guest alone. So a full pool does not hold it back. */
  readonly freesPool?: true;
  /** It copies the VM as a whole, so no other operation may be left half done. */
  readonly copiesVm?: true;
  /** It copies the guest's memory, so the guest's devices must stay as they are, and none may be a PCI or USB device of
   * the host. */
  readonly copiesMemory?: true;
  /** It gives way to every other operation, and continues afterwards. */
  readonly yields?: true;
  /** Although it yields, it takes turns with the repair of a stopped VM. */
  readonly pausesRepair?: boolean;
  /** It may run while the VM is being restored live. All others are refused until that has ended. */
  readonly toleratesGaps?: true;
  /** It has no task in which it could wait. */
  readonly neverWaits?: true;
  /** A second one would have nothing left to do. */
  readonly isSingle?: true;
  /** The step from which it cannot be cancelled; absent: there is none. */
  readonly finalStep?: string;
}

const rules = {
  migration: {
    title: 'migration',
    busy: 'it is being migrated',
    power: 'running',
    duration: 'long',
    content: 'keeps',
    drains: 'osds',
    copiesVm: true,
    copiesMemory: true,
    isSingle: true,
    toleratesGaps: true,
    finalStep: 'the lock has been offered to the target',
  },
  backup: {
    title: 'backup',
    busy: 'it is being backed up',
    power: 'any',
    duration: 'long',
    content: 'reads',
    drains: 'all',
    copiesVm: true,
  },
  clone: {
    title: 'clone',
    busy: 'it is being cloned',
    power: 'any',
    duration: 'long',
    content: 'reads',
    drains: 'all',
    copiesVm: true,
  },
  diskCopy: {
    title: 'copy of a disk, or OVA export',
    busy: 'one of its disks is being copied',
    power: 'any',
    duration: 'long',
    content: 'reads',
    drains: 'all',
    copiesVm: true,
  },
  suspend: {
    title: 'suspend',
    busy: 'it is being suspended',
    power: 'running',
    duration: 'long',
    content: 'keeps',
    drains: 'all',
    copiesVm: true,
    copiesMemory: true,
    isSingle: true,
    finalStep: 'the memory has been saved',
  },
  memoryDiscard: {
    title: 'discard of saved memory',
    busy: 'its saved memory is being discarded',
    power: 'off',
    duration: 'short',
    content: 'keeps',
    keepsData: true,
    neverWaits: true,
  },
  snapshot: {
    title: 'snapshot',
    busy: 'a snapshot is being created',
    power: 'any',
    duration: 'short',
    content: 'keeps',
    keepsData: true,
    drains: 'all',
    copiesVm: true,
    finalStep: 'the snapshot has been taken',
  },
  memorySnapshot: {
    title: 'snapshot with memory',
    busy: 'its memory is being saved in a snapshot',
    power: 'any',
    duration: 'long',
    content: 'keeps',
    keepsData: true,
    drains: 'all',
    copiesVm: true,
    copiesMemory: true,
    finalStep: 'the snapshot has been taken',
  },
  revert: {
    title: 'revert',
    busy: 'it is being reverted to a snapshot',
    power: 'any',
    duration: 'short',
    content: 'keeps', // it discards saved memory before it changes anything
    drains: 'ceph',
    finalStep: 'the present state is being discarded',
  },
  snapshotRemoval: {
    title: 'snapshot removal',
    busy: 'a snapshot is being removed',
    power: 'any',
    duration: 'short',
    content: 'keeps',
    keepsData: true,
    drains: 'ceph',
    freesPool: true,
  },
  merge: {
    title: 'merge of a removed snapshot',
    busy: 'a removed snapshot is being merged',
    power: 'any',
    duration: 'long',
    content: 'keeps',
    keepsData: true,
    drains: 'all',
    yields: true,
  },
  snapshotCopy: {
    title: 'backup, clone, disk copy or OVA of a snapshot',
    busy: 'one of its snapshots is being copied',
    power: 'any',
    duration: 'long',
    content: 'reads',
    drains: 'ceph',
  },
  snapshotExport: {
    title: 'export of a snapshot',
    busy: 'one of its snapshots is being read by `disk serve` or `disk export`',
    power: 'any',
    duration: 'open',
    content: 'reads',
    drains: 'ceph',
    neverWaits: true,
  },
  diskMove: {
    title: 'disk move',
    busy: 'a disk is being moved',
    power: 'any',
    duration: 'long',
    content: 'changes',
    drains: 'ceph',
    finalStep: 'the VM is switching to the new disk',
  },
  diskResize: {
    title: 'disk resize',
    busy: 'a disk is being resized',
    power: 'any',
    duration: 'short',
    content: 'changes',
    drains: 'ceph',
    finalStep: 'the disk has begun to grow',
  },
  diskFlatten: {
    title: 'disk flatten',
    busy: 'a disk is being flattened',
    power: 'any',
    duration: 'long',
    content: 'reads', // it writes only what the disk reads as already
    drains: 'ceph',
  },
  diskAdd: {
    title: 'disk add',
    busy: 'a disk is being added',
    power: 'any',
    duration: 'long', // it may import an image, or copy another disk
    content: 'changes',
    drains: 'ceph',
    finalStep: 'the disk is being attached',
  },
  diskRemove: {
    title: 'disk remove',
    busy: 'a disk is being removed',
    power: 'any',
    duration: 'short',
    content: 'changes',
    drains: 'ceph',
    finalStep: 'the disk is being detached',
  },
  diskReturn: {
    title: 'return of a removed disk',
    busy: 'a disk is coming back from the recycle bin',
    power: 'any',
    duration: 'short',
    content: 'changes',
    drains: 'ceph',
    finalStep: 'the disk is being attached',
  },
  undo: {
    title: 'undo of a restore or revert',
    busy: 'its former disks are coming back from the recycle bin',
    power: 'off',
    duration: 'short',
    content: 'changes',
    finalStep: 'the VM is switching to its former disks',
  },
  cdromInsert: {
    title: 'CD-ROM insert',
    busy: 'an ISO image is being inserted',
    power: 'any',
    duration: 'long',
    content: 'changes',
    drains: 'ceph',
    finalStep: 'the ISO image has been copied',
  },
  cdromEject: {
    title: 'CD-ROM eject',
    busy: 'an ISO image is being ejected',
    power: 'any',
    duration: 'short',
    content: 'keeps', // a suspended guest resumes with an empty drive
    drains: 'ceph',
    finalStep: 'the ISO image is being deleted',
  },
  restore: {
    title: 'restore over its disks',
    busy: 'its disks are being restored from a backup',
    power: 'off',
    duration: 'long',
    content: 'changes',
    finalStep: 'the VM is switching to the restored disks',
  },
  restoreUndo: {
    title: 'cancellation of a live restore',
    busy: 'it is getting its former disks back',
    power: 'off',
    duration: 'short',
    content: 'changes',
    toleratesGaps: true,
    finalStep: 'the VM is switching to its former disks',
  },
  guestConversion: {
    title: 'conversion of the guest',
    busy: 'its guest is being converted',
    power: 'off',
    duration: 'long',
    content: 'changes',
    copiesVm: true,
    isSingle: true,
    finalStep: 'the VM is switching to the converted disks',
  },
  liveRestore: {
    title: 'copy of a live restore',
    busy: 'its disks are being filled from a backup',
    power: 'any',
    duration: 'long',
    content: 'keeps',
    yields: true,
    pausesRepair: true,
    toleratesGaps: true,
  },
  standbyUpdate: {
    title: 'update of a standby VM',
    busy: 'a backup is being applied to it',
    power: 'off',
    duration: 'long',
    content: 'changes',
    copiesVm: true,
    yields: true,
    pausesRepair: true,
  },
  firmware: {
    title: 'change of firmware or TPM',
    busy: 'its firmware is being changed',
    power: 'off',
    duration: 'short',
    content: 'changes',
    neverWaits: true,
  },
  recovery: {
    title: 'clean-up after a failure',
    busy: 'an interrupted operation is being cleaned up',
    toleratesGaps: true,
    power: 'any',
    duration: 'short',
    content: 'keeps',
    drains: 'ceph',
  },
} as const satisfies Record<string, OperationRule>;

export type OperationKind = keyof typeof rules;
export const operationRules: Readonly<Record<OperationKind, OperationRule>> = rules;
export type MemoryOperation = {
  [Kind in OperationKind]: (typeof rules)[Kind] extends { copiesMemory: true } ? Kind : never;
}[OperationKind];

/** What a user asks of the guest itself. It takes no turn, and does not keep the VM busy. `devices`: a reset, or a change
 * of vCPUs, memory, network cards, USB devices, CD-ROMs or I/O limits. */
export type GuestRequest = 'start' | 'stop' | 'reboot' | 'devices' | 'drill';

/** `cancel`: the active operation is ended in favour of the new one. */
export type Outcome = 'overlap' | 'wait' | 'cancel' | 'refuse';

export function operationOutcome(kind: OperationKind, rank: Rank, active: OperationKind): Outcome {
  const wanted = operationRules[kind];
  const { yields, duration } = operationRules[active];
  if (rank === 'background') return 'refuse';
  if (yields) return 'cancel';
  if (kind === active && wanted.isSingle) return 'refuse';
  if (duration === 'short') return 'wait';
  // Nobody would read the refusal of an automatic migration.
  if (kind === 'migration' && rank !== 'user') return 'wait';
  return wanted.neverWaits || duration === 'open' ? 'refuse' : 'wait';
}

/** Whether its task begins it again after a start, stop, reboot or urgent migration has cancelled it. */
export function isRepeatable(kind: OperationKind): boolean {
  const { duration, content } = operationRules[kind];
  return duration === 'long' && content === 'reads';
}

export function requestOutcome(request: GuestRequest, active: OperationKind): Outcome {
  const { copiesMemory, yields, duration } = operationRules[active];
  if (request === 'stop') return 'cancel';
  if (request === 'drill') return yields ? 'cancel' : 'refuse';
  if (copiesMemory) return 'refuse';
  if (request === 'devices') return 'overlap';
  if (duration === 'short') return 'wait';
  return request === 'reboot' || yields || isRepeatable(active) ? 'cancel' : 'refuse';
}
