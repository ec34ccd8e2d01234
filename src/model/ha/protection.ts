// The HA protection state of a VM: the record under service `ha`, key `protection`, in the metadata
// of the VM's namespace object. It is all that a new master needs to know about the VM.

import { HoldfastError } from '../errors.ts';
import type { Epoch } from '../ids.ts';
import type { JsonValue } from '../json.ts';
import type { NamespaceRecord } from '../record.ts';
import type { Requirements } from '../vm/capabilities.ts';
import { type HaRules, requirementsOf, rulesOf, type VmSpec } from '../vm/vm.ts';
import { type Sizing, sizingOf } from './footprint.ts';

export const haService = 'ha';
export const protectionKey = 'protection';

/** What HA needs of a VM's specification to restart it. */
export interface RestartFacts extends HaRules, Sizing {
  /** Name of the VM. */
  readonly name: string;
  readonly requires?: Requirements;
  /** Version of the specification that these facts are from; absent: 0. */
  readonly specVersion?: number;
}

export interface ProtectionState extends RestartFacts {
  readonly protected: boolean;
  /** Epoch of the power-on that asked for protection: a delayed write from an older one is refused. */
  readonly epoch: Epoch;
}

export function restartFacts(spec: VmSpec, needs?: readonly string[]): RestartFacts {
  const { name, version } = spec;
  const requires = requirementsOf(spec, needs);
  return {
    name,
    ...sizingOf(spec),
    ...rulesOf(spec),
    ...(requires === undefined ? {} : { requires }),
    ...(version === undefined ? {} : { specVersion: version }),
  };
}

/** Returns the protection state in a metadata value, or null if there is none that can be understood. Malformed rules
 * count as absent: those of one VM must not keep HA from serving the others. */
export function readProtection(value: JsonValue | undefined): ProtectionState | null {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return null;
  const state = value as { readonly [key: string]: JsonValue };
  if (typeof state['protected'] !== 'boolean' || typeof state['epoch'] !== 'number') return null;
  const { after, affinity, separate, ...rest } = value as unknown as ProtectionState;
  const hasNames = after === undefined || Array.isArray(after);
  const hasHosts =
    affinity === undefined ||
    (Array.isArray(affinity?.hosts) && Array.isArray(affinity.sites ?? []));
  const hasLabels =
    separate === undefined || typeof separate === 'string' || Array.isArray(separate);
  return hasNames && hasHosts && hasLabels ? (value as unknown as ProtectionState) : rest;
}

/** Returns the protection state in a VM's record, as `readProtection` does. */
export function protectionOf({
  metadata,
}: Pick<NamespaceRecord, 'metadata'>): ProtectionState | null {
  return readProtection(metadata[haService]?.[protectionKey]);
}

/** The error for an operation on a protected VM that is momentarily off: its host may have just failed. */
export function stillProtectedError(name: string): HoldfastError {
  const text = `VM ${name} is protected, and HA restarts it as soon as it can. Stop it first`;
  return new HoldfastError('conflict', text);
}

/** What `vm show` says of a VM's protection. */
export type ProtectionStatus =
  /** Something is not recorded yet: that a running VM is to be protected, or that a VM was powered off. */
  | { readonly status: 'pending'; readonly reason: string }
  /** `error`: why HA has stopped restarting the VM. */
  | { readonly status: 'protected'; readonly error?: string }
  | { readonly status: 'unprotected'; readonly reason: string; readonly isOff?: true }
  /** This host cannot read the VM's protection state. */
  | { readonly status: 'unknown'; readonly reason: string };

export const offAndUnprotected = {
  status: 'unprotected',
  reason: 'it is powered off',
  isOff: true,
} as const;
