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

export function hostStateText(state: string): string {
  return hostStates[state] ?? inWords(state);
}

/** The reason of a VM that is unprotected only because it is off. All releases send this text. */
export const poweredOffReason = 'it is powered off';

interface Protection {
  readonly status: string;
  readonly reason?: string;
}

export function protectionWords({ status, reason }: Protection): string {
  return reason === poweredOffReason ? 'protected when it runs' : status;
}

/** With the reason, where that says more. */
export function protectionWithReason(protection: Protection): string {
  const { status, reason = poweredOffReason } = protection;
  return reason === poweredOffReason ? protectionWords(protection) : `${status}: ${reason}`;
}
