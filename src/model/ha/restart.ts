// HA's restart attempts for a VM, and its reason for the last restart. Both are stored in the VM's metadata, so that a
// later master can continue and an operator can read why the VM was restarted.

import type { Epoch, HostId, Term } from '../ids.ts';
import type { JsonValue } from '../json.ts';

/** Metadata key of the service `ha`, for `Attempts`. */
export const attemptsKey = 'attempts';
/** Metadata key of the service of the host that runs the VM, for the reason of the last restart. */
export const restartKey = 'restart';

/** How often in a row HA failed to keep a VM running. The count ends when the VM has run for a while. */
export interface Attempts {
  /** Starts that failed. */
  readonly failed: number;
  /** Starts by HA after which the guest soon exited. */
  readonly endedSoon: number;
  /** Failures of both kinds that count against `maxRestarts`; absent: 0. */
  readonly spent?: number;
  readonly error?: RestartError;
}

/** HA has given the VM up, because it reached `maxRestarts`. */
export type RestartError = {
  /** Epoch of the VM's lock at that time. */
  readonly epoch: Epoch;
  readonly text: string;
};

/** The error state lasts until the VM's protection ends (`vm stop`) or is recorded for a later start (`vm start`). So
 * both commands end it without a master. */
export function isInForce(
  error: RestartError | undefined,
  protection: { readonly protected: boolean; readonly epoch: Epoch },
): error is RestartError {
  return error !== undefined && protection.protected && protection.epoch <= error.epoch;
}

export const noAttempts: Attempts = { failed: 0, endedSoon: 0 };

/** What happened to the previous instance of a VM, as far as the master could tell. */
export type RestartCause =
  /** The guest exited on a live host. */
  | 'guestEnded'
  /** The guest hung on a live host, which killed it. */
  | 'guestHung'
  /** Its service check kept failing on a live host, which killed it. */
  | 'serviceFailed'
  /** It is paused on a live host that cannot access its objects. */
  | 'cutOff'
  /** Its host cannot be reached on the HA network, but can be on the storage network. */
  | 'partitioned'
  /** Its host is alive and has closed its sessions: the daemon exited. */
  | 'daemonEnded'
  /** Its host sends no heartbeats on either network: it has no power, or is isolated. */
  | 'hostSilent'
  /** The master has not seen how it ended, or does not know where it ran. */
  | 'unknown';

/** Why the master believed that it was allowed to restart a VM. This is written in the change that took the lock for
 * the restart. Only that lock gave the right to restart the VM. */
export interface RestartReason {
  readonly finding: RestartCause;
  /** Where the previous instance ran, and (`epoch`) the lock's epoch at that time. */
  readonly host: HostId | null;
  readonly epoch: Epoch;
  /** Sentences that say what was seen on the HA network, on the storage network, and of the lock. */
  readonly evidence: readonly string[];
  readonly master: HostId;
  readonly term: Term;
  /** Wall time, milliseconds since 1970; for people. */
  readonly at: number;
}

export function readRestartReason(value: JsonValue | undefined): RestartReason | null {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return null;
  const { finding, evidence } = value as { readonly [key: string]: JsonValue };
  if (typeof finding !== 'string' || !Array.isArray(evidence)) return null;
  return value as unknown as RestartReason;
}

export function readAttempts(value: JsonValue | undefined): Attempts {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return noAttempts;
  const { failed, endedSoon, spent, error } = value as { readonly [key: string]: JsonValue };
  if (typeof failed !== 'number' || typeof endedSoon !== 'number') return noAttempts;
  const { epoch, text } = (error ?? {}) as Partial<RestartError>;
  return {
    failed,
    endedSoon,
    ...(typeof spent === 'number' ? { spent } : {}),
    ...(typeof epoch === 'number' && typeof text === 'string' ? { error: { epoch, text } } : {}),
  };
}

export const restartReasons: Readonly<Record<RestartCause, string>> = {
  guestEnded: 'the guest exited',
  guestHung: 'the guest hung',
  serviceFailed: 'its service check kept failing',
  cutOff: 'its host lost access to its storage',
  partitioned: 'its host was unreachable on the HA network',
  daemonEnded: 'the daemon of its host exited',
  hostSilent: 'its host was unreachable on both networks',
  unknown: 'its guest was gone, as after a power loss',
};
