// The kinds of host.

/** What a host is for: `full` runs VMs and holds data; a `witness` only votes. */
export type HostKind = 'full' | 'witness';

/** How many hosts are given the key of the cluster CA, without which no host can join. */
export const wantedCaKeyHolders = 3;
