// Tells a dead host from a split. A silent host looks the same in both, so the hosts that are missing on both networks
// count as down while the others are a majority, or if only one is missing.

interface SeenHost {
  readonly state: string;
  readonly storage: string;
  readonly maintenance?: boolean;
}

/** The keys of the problems that are splits, and the networks that each concerns. No host's name has a space. */
export const splitKeys: Readonly<Record<string, string>> = {
  'host-partitioned:HA network': 'the HA network',
  'host-partitioned:storage network': 'the storage network',
  'host-partitioned:both networks': 'either network',
};

export function isDown({ state, storage }: SeenHost): boolean {
  return (state === 'hostDown' || state === 'unknown') && storage === 'unreachable';
}

export function areTooManySilent(hosts: number, silent: number): boolean {
  return silent > 1 && 2 * silent >= hosts;
}

/** A host in maintenance is expected to be silent. */
export function mayBeSplit(hosts: readonly SeenHost[]): boolean {
  const counted = hosts.filter((host) => !(isDown(host) && host.maintenance === true));
  return areTooManySilent(counted.length, counted.filter(isDown).length);
}
