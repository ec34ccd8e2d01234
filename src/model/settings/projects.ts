// Projects: what is stored about them, and the roles that grants give in them.

import { HoldfastError } from '../errors.ts';
import type { FilterKind } from '../network/card-security.ts';
import { taggableRange, vlanLimits, vlanRanges } from '../network/vlan-ranges.ts';
import { roundSize } from '../quantities.ts';
import { isBridged, type Nic, networkOf } from '../vm/nic.ts';

export const projectRoles = ['viewer', 'operator'] as const;
export type ProjectRole = (typeof projectRoles)[number];

export const allowanceKinds = [
  'networks',
  'images',
  'policies',
  'storages',
  'repositories',
  'pools',
] as const;
export type AllowanceKind = (typeof allowanceKinds)[number];

export const quotaKinds = ['cpus', 'memoryBytes', 'diskBytes'] as const;
export type QuotaKind = (typeof quotaKinds)[number];

/** The lists name what its members may use. */
export type StoredProject = Readonly<Record<Exclude<AllowanceKind, 'pools'>, readonly string[]>> & {
  /** Device pools. Absent: none. */
  readonly pools?: readonly string[];
  /** Random. A later project of the same name inherits no grant and no token. */
  readonly id: string;
  readonly createdAt: number;
  /** The address filter that new cards must have. */
  readonly filter?: FilterKind | null;
  /** The ranges that the addresses of its cards must lie in. Absent: none. */
  readonly addresses?: readonly string[];
  /** Null: no limit. */
  readonly quota: Readonly<Record<QuotaKind, number | null>>;
};

export type StoredGrant = {
  /** The project's id. */
  readonly project: string;
  readonly kind: 'user' | 'group';
  /** The id of a user, or the name of a group. */
  readonly subject: string;
  readonly role: ProjectRole;
};

export interface Membership {
  readonly project: string;
  readonly role: ProjectRole;
}

export const quotaNames = { cpus: 'vCPU', memoryBytes: 'memory', diskBytes: 'disk' } as const;

function amountText(kind: QuotaKind, amount: number): string {
  return kind === 'cpus' ? String(amount) : roundSize(amount);
}

/** Such as "3 of 8". */
export function usageText(
  kind: QuotaKind,
  { used, quota }: Pick<StoredProject, 'quota'> & { used: Readonly<Record<QuotaKind, number>> },
): string {
  return [used[kind], quota[kind]]
    .flatMap((one) => (one === null ? [] : amountText(kind, one)))
    .join(' of ');
}

export function allows(allowed: readonly string[], name: string, isDefault = false): boolean {
  return allowed.some((one) => one === '*' || one === name || (isDefault && one === 'default'));
}

/** A bridge alone allows only cards without a VLAN. A trunk needs all of its VLANs. */
export function allowsNetwork(allowed: readonly string[], nic: Nic): boolean {
  if (isBridged(nic) && networkOf(nic) === 'user') return allowed.includes('*'); // `user` names no bridge
  if (!isBridged(nic) || (nic.vlan ?? nic.vlans) === undefined)
    return allows(allowed, networkOf(nic));
  const { bridge, vlan, vlans = [] } = nic;
  const tagged = vlanSpans(allowed, bridge).flatMap(([from, to]) => taggableRange(from, to));
  return (
    (vlan === undefined || allowsVlan(allowed, bridge, vlan)) &&
    vlanRanges(vlans, tagged).length === 0
  );
}

function vlanSpans(allowed: readonly string[], bridge: string): [from: number, to: number][] {
  if (allowed.includes('*')) return [[1, vlanLimits.last]];
  return allowed.flatMap((one): [number, number][] => {
    const [, name, from, to = from] = /^(.+):(\d+)(?:-(\d+))?$/.exec(one) ?? [];
    return name === bridge ? [[Number(from), Number(to)]] : [];
  });
}

export function allowsVlan(allowed: readonly string[], bridge: string, vlan: number): boolean {
  return vlanSpans(allowed, bridge).some(([from, to]) => from <= vlan && vlan <= to);
}

export function notAllowed(
  project: string,
  what: string,
  allowed: readonly string[],
): HoldfastError {
  const others = allowed.length === 0 ? '' : `It may use ${allowed.join(', ')}. `;
  return new HoldfastError('forbidden', `Project ${project} may not use ${what}`, {
    hint: `${others}An admin can allow more.`,
  });
}

export function unknownProject(name: string): HoldfastError {
  return new HoldfastError('unknown-project', `There is no project ${name}`);
}

export function quotaExceeded(
  project: string,
  kind: QuotaKind,
  amount: number,
  limit: number,
): HoldfastError {
  const isClose = amountText(kind, amount) === amountText(kind, limit);
  const excess = isClose ? `, which is ${amountText(kind, amount - limit)} too much` : '';
  const text = `Project ${project} would exceed its ${quotaNames[kind]} quota: ${amountText(kind, amount)} of ${amountText(kind, limit)}${excess}`;
  return new HoldfastError('quota-exceeded', text);
}
