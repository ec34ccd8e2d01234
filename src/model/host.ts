// The kinds of host.

/** What a host is for: `full` runs VMs and holds data; a `witness` only votes. */
export type HostKind = 'full' | 'witness';
