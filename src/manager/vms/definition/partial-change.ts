// A change keeps what it does not name, also within a setting that has parts. `withWholeValues` merges a request into the
// definition, so that the parts of a definition see only whole values. `replacing` is its inverse for declarative clients.

import { mapValues } from 'es-toolkit/object';
import { canonicalFlags } from '../../../model/cpu/flags.ts';
import { withoutNulls } from '../../../model/json.ts';
import type { IpConfig } from '../../../model/vm/cloud-init.ts';
import { byCardName } from '../../../model/vm/device-labels/cards.ts';
import { normalGroups } from '../../../model/vm/settings/ha.ts';
import { listEdits } from '../../../model/vm/settings/list-edits.ts';
import type { Affinity } from '../../../model/vm/settings/setting.ts';
import { settingOf, settingValue } from '../../../model/vm/settings/values.ts';
import type { VmSpec } from '../../../model/vm/vm.ts';
import type { NicRequestBody } from '../../../schema/vm/devices.ts';
import type { VmChangeBody } from '../../../schema/vm/vm-change.ts';
import { mergedCard, replacingCard } from '../../network/cards/merged-card.ts';
import { refused, within } from '../../refused.ts';

type SeedChange = NonNullable<VmChangeBody['cloudInit']>;
type AddressChange = NonNullable<SeedChange['ip']>[string];

/** Each card, address, affinity, topology and list in it replaces that of the definition. */
export interface WholeChange extends Omit<VmChangeBody, 'nics' | 'cloudInit' | 'affinity'> {
  readonly affinity?: Affinity | null;
  readonly nics?: Readonly<Record<string, NicRequestBody | null>>;
  readonly cloudInit?: Omit<SeedChange, 'ip'> & {
    readonly ip?: Readonly<Record<string, IpConfig | null>>;
  };
}

/** Whether a host of release 0.8.0 would read the change differently. */
export function hasParts(change: VmChangeBody): boolean {
  const { nics, affinity, topology, cloudInit, addShareClients } = change;
  const edits = Object.values(listEdits).flatMap(({ add, remove }) => [add, remove]);
  return [
    nics,
    affinity,
    topology,
    cloudInit?.ip,
    addShareClients?.length,
    ...edits.map((key) => change[key]),
  ].some(Boolean);
}

export function withWholeValues(change: VmChangeBody, spec: VmSpec): WholeChange {
  const { nics, cloudInit, affinity, ...others } = change;
  const { topology } = change;
  const { ip, ...seed } = cloudInit ?? {};
  const addresses =
    ip &&
    mapValues(byCardName(ip, spec.nics ?? []), (one, name) =>
      mergedAddress(name, spec.cloudInit?.ip?.[name], one),
    );
  const cardNamed = (name: string) => spec.nics?.find((card) => card.name === name);
  return {
    ...others,
    ...editedLists(change, spec),
    ...(topology && { topology: { ...spec.topology, ...topology } }),
    ...(affinity !== undefined && {
      affinity: affinity && mergedAffinity(spec.affinity, affinity),
    }),
    ...(nics && { nics: mapValues(nics, (one, name) => one && mergedCard(cardNamed(name), one)) }),
    ...(cloudInit && { cloudInit: { ...seed, ...(addresses && { ip: addresses }) } }),
  };
}

/** What `replacing` needs of a VM. */
type Present = Pick<VmSpec, 'cloudInit'> & {
  readonly affinity?: object;
  readonly nics?: readonly (NicRequestBody & { readonly name: string })[];
};

/** Takes a change with whole values, and names each part that the VM has and they lack. */
export function replacing(change: WholeChange, spec: Present): VmChangeBody {
  const { nics, affinity, topology, cloudInit } = change;
  const noAffinity = { hosts: [], sites: [], ranks: {}, required: false, failback: false };
  const resets = Object.entries(noAffinity).filter(([key]) => key in (spec.affinity ?? {}));
  const cardNamed = (name: string) => spec.nics?.find((card) => card.name === name);
  const address = (wanted: AddressChange, name: string): AddressChange => {
    const had = spec.cloudInit?.ip?.[name];
    if (typeof had !== 'object' || typeof wanted !== 'object' || wanted === null) return wanted;
    return { ...(had.gateway && { gateway: null }), ...(had.dns && { dns: [] }), ...wanted };
  };
  return {
    ...change,
    ...(topology && { topology: { sockets: 1, cores: 1, threads: 1, ...topology } }),
    ...(affinity && { affinity: { ...Object.fromEntries(resets), ...affinity } }),
    ...(nics && {
      nics: mapValues(nics, (one, name) => one && replacingCard(cardNamed(name), one)),
    }),
    ...(cloudInit?.ip && { cloudInit: { ...cloudInit, ip: mapValues(cloudInit.ip, address) } }),
  };
}

/** A host that leaves takes its rank along. */
function mergedAffinity(present: VmSpec['affinity'], change: Partial<Affinity>) {
  const { hosts = present?.hosts ?? [] } = change;
  const ranks = Object.entries(present?.ranks ?? {}).filter(([host]) => hosts.includes(host));
  return { ...present, ranks: Object.fromEntries(ranks), ...change, hosts };
}

function mergedAddress(
  card: string,
  present: IpConfig | undefined,
  change: AddressChange,
): IpConfig | null {
  if (change === null || change === 'dhcp') return change;
  const merged = withoutNulls<unknown>({ ...(typeof present === 'object' && present), ...change });
  const { address, gateway, dns = [] } = merged as Partial<Exclude<IpConfig, 'dhcp'>>;
  if (address === undefined) throw refused(`ip of ${card}`, 'the card has no static address yet');
  return { address, ...(gateway !== undefined && { gateway }), ...(dns.length > 0 && { dns }) };
}

function editedLists(change: VmChangeBody, spec: VmSpec): Partial<WholeChange> {
  const edited = Object.entries(listEdits).flatMap(([name, { add, remove }]) => {
    if ((change[add] ?? change[remove]) === undefined) return [];
    const key = name as keyof typeof listEdits;
    const itemsOf = (value: string | readonly string[] | null = null): string[] =>
      key === 'cpuFlags' ? canonicalFlags([value ?? []].flat()) : [value ?? []].flat();
    // A CPU flag replaces that of the other sign.
    const idOf = (item: string): string => (key === 'cpuFlags' ? item.slice(1) : item);
    const present = itemsOf(change[key] === undefined ? settingValue(spec, key) : change[key]);
    const [added, removed] = [itemsOf(change[add]), itemsOf(change[remove])];
    const unknown = removed.find((item) => !present.includes(item));
    if (unknown !== undefined) {
      const hint = present.length === 0 ? '' : `It has ${present.join(', ')}.`;
      throw refused(remove, `VM ${spec.name} has no ${JSON.stringify(unknown)}`, hint);
    }
    const isReplaced = (item: string) => added.some((it) => it !== item && idOf(it) === idOf(item));
    const kept = present.filter((item) => !removed.includes(item) && !isReplaced(item));
    const items = [...new Set([...kept, ...added])];
    const { type, default: empty = null } = settingOf(key);
    if ('maxItems' in type) within(`number of ${key}`, items.length, 0, type.maxItems);
    return [[key, items.length === 0 ? empty : key === 'separate' ? normalGroups(items) : items]];
  });
  return Object.fromEntries(edited) as Partial<WholeChange>;
}
