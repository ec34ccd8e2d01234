// Named storages and the recovery of VMs from them, as the API sees them.

/** Says what is wrong with a value as a request for a new VM; null if nothing is. The schema is outside the core. */
export type RequestCheck = (request: unknown) => string | null;
