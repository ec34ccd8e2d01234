// Finds the cards whose address filter cuts their own guest off. Nothing else would say so, because dropping is silent.

import { isWithin } from './address-range.ts';
import type { CardSecurity } from './card-security.ts';

type IpConfigs = Readonly<Record<string, 'dhcp' | { readonly address: string } | null>>;

interface Card extends Pick<CardSecurity, 'filter' | 'addresses' | 'floating'> {
  readonly firewall?: object;
  readonly vlans?: readonly unknown[];
  readonly name: string;
  readonly label?: string;
}

interface Vm {
  readonly name: string;
  readonly template?: boolean;
  readonly nics?: readonly Card[];
  readonly cloudInit?: { readonly ip?: IpConfigs };
}

/** The address that cloud-init gives the card, without its prefix length. `ip` is by label or by name. */
export function staticAddressOf({ name, label }: Card, ip: IpConfigs = {}): string | undefined {
  const config = label !== undefined && Object.hasOwn(ip, label) ? ip[label] : ip[name];
  return config && config !== 'dhcp' ? config.address.replace(/\/.*/, '') : undefined;
}

/** What would keep a card from getting an address. */
interface Obstacles {
  /** Those of the VM's project. Absent: it has no project. */
  readonly ranges?: readonly string[] | undefined;
  readonly isTaken?: (card: string, address: string) => boolean;
}

/** Sentences without a full stop. */
export function blockedCardNotes(vm: Vm, { ranges, isTaken }: Obstacles = {}): string[] {
  const { name, template, nics = [], cloudInit } = vm;
  const allowed = `The VM's project may use ${ranges?.join(', ') || 'no addresses'}. An admin can allow more`;
  if (template === true) return [];
  return nics.flatMap((nic) => {
    const { filter, addresses = [], floating = [] } = nic;
    if (nic.vlans && (filter ?? nic.firewall))
      return `The trunk ${nic.name} has a filter or a firewall, which drops all tagged frames. Give the VM a card for each VLAN instead`;
    if (filter !== 'ip') return [];
    const own = staticAddressOf(nic, cloudInit?.ip);
    const fix = (address: string) =>
      `\`holdfast vm set ${name} --set-nic ${nic.name},ip=${address}\``;
    if (own !== undefined && !isWithin([...addresses, ...floating], own)) {
      const blocks = `The filter of ${nic.name} blocks ${own}, which cloud-init gives it`;
      if (ranges !== undefined && !isWithin(ranges, own)) return `${blocks}. ${allowed}`;
      if (isTaken?.(nic.name, own)) return `${blocks}. That address is in use, so choose another`;
      return `${blocks}. Allow that with ${fix(own)}`;
    }
    if (addresses.length > 0 || floating.some((one) => isWithin(['0.0.0.0/0', '::/0'], one)))
      return [];
    const advice = ranges?.length === 0 ? allowed : `Give it one with ${fix('ADDRESS')}`;
    return `The filter of ${nic.name} allows no IP address. ${advice}`;
  });
}
