// The VM generation id tells a guest that it runs from a copy of its disks. A revert does not restore it.

export interface Generation {
  /** Grows with each revert. The guest's VM generation id is derived from it and from the VM's id, so every copy of the VM
   * has another one. Absent: the guest has none. */
  readonly generation?: number;
}

export function withNextGeneration<Spec extends Generation>(spec: Spec): Spec {
  return { ...spec, generation: (spec.generation ?? 0) + 1 };
}
