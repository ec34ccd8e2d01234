// What people read in place of the API's values. The CLI, the web UI and the daemon's sentences share these words.

const hostStates: Readonly<Record<string, string>> = {
  connectedToMaster: 'connected',
  networkPartitionedFromMaster: 'network partitioned',
  hostDown: 'down',
};

/** `networkIsolated` becomes `network isolated`. This also serves for the values of a newer release. */
export function inWords(identifier: string): string {
  return identifier.replace(/(?<=[a-z])[A-Z]/g, (capital) => ` ${capital.toLowerCase()}`);
}

export function capitalised(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** `lacksMajority`: too many hosts are silent to call them down. */
export function hostStateText(state: string, lacksMajority = false): string {
  if (state === 'hostDown' && lacksMajority) return 'down or cut off';
  return hostStates[state] ?? inWords(state);
}

export function stateOfHostText(
  host: {
    readonly state: string;
    readonly isBeyondLostLink?: boolean;
    readonly grace?: object;
    readonly isRemoved?: boolean;
  },
  lacksMajority: boolean,
): string {
  if (host.isRemoved === true) return 'removed';
  if (host.grace !== undefined) return 'daemon silent';
  const isSilent = host.isBeyondLostLink === true && host.state === 'networkPartitionedFromMaster';
  return isSilent ? 'beyond lost link' : hostStateText(host.state, lacksMajority);
}

interface Protection {
  readonly status: string;
  readonly isOff?: true;
}

export function protectionWords(protection: Protection): string {
  return protection.isOff ? 'protected when it runs' : protection.status;
}
