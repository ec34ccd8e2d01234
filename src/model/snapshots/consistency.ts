// What a guest is told about copies of its disks: the freeze before a copy is made, and the new generation id when it runs
// from one. Both settings exist from feature level 3 on. A revert restores neither.

export interface FreezeSetting {
  /** False: backups, snapshots and clones do not ask the guest agent to freeze the file systems. */
  readonly freeze?: boolean;
}

export interface Generation {
  /** Grows with each revert. The guest's VM generation id is derived from it and from the VM's id, so every copy of the VM
   * has another one. Absent: the guest has none. */
  readonly generation?: number;
}

/** Returns the setting of `from` in the form in which it is stored. */
export function freezeSettingOf({ freeze }: FreezeSetting): FreezeSetting {
  return freeze === false ? { freeze } : {};
}

export function withNextGeneration<Spec extends Generation>(spec: Spec): Spec {
  return { ...spec, generation: (spec.generation ?? 0) + 1 };
}
