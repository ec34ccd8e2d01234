// What the search can find: VMs, hosts, firewall groups, device pools and pages. The API gives the member of a project only that project's VMs.

import { BrickWall, type LucideIcon, Monitor, Server, Usb } from 'lucide-preact';
import { busNames, idsText } from '../../../src/model/passthrough/pool.ts';
import { matcherOf, type Term, term, vmTerms } from '../../../src/model/search.ts';
import type { HostReply } from '../../../src/schema/cluster/cluster.ts';
import type { DevicePoolReply } from '../../../src/schema/cluster/device-pools.ts';
import type { FirewallGroupReply } from '../../../src/schema/network/firewall.ts';
import type { VmReply } from '../../../src/schema/vm/vm.ts';
import { path } from '../api/client.ts';
import { isOpenPage, openNavigation } from '../app/routes.ts';

export interface Entry {
  readonly href: string;
  readonly title: string;
  /** What and where it is, such as `VM on h2`. */
  readonly note: string;
  readonly icon: LucideIcon;
  readonly vm?: VmReply;
  readonly host?: HostReply;
  /** The title comes first. */
  readonly terms: readonly Term[];
}

export function vmEntries(vms: readonly VmReply[]): Entry[] {
  return vms.map((vm) => ({
    href: path`/vms/${vm.name}`,
    title: vm.name,
    note: vm.host === null ? 'VM' : `VM on ${vm.host}`,
    icon: Monitor,
    vm,
    terms: vmTerms(vm),
  }));
}

/** Without scheme and port. */
function addressTerms({ addresses }: HostReply): Term[] {
  return Object.values(addresses ?? {}).flatMap((address) =>
    address === null ? [] : term('ip', address.replace(/^https:\/\/|:\d+\/?$|[[\]]/g, '')),
  );
}

export function hostEntries(hosts: readonly HostReply[]): Entry[] {
  return hosts.map((host) => ({
    href: path`/hosts/${host.name}`,
    title: host.name,
    note: 'Host',
    icon: Server,
    host,
    terms: [term('name', host.name), ...addressTerms(host)],
  }));
}

export function groupEntries(groups: readonly FirewallGroupReply[]): Entry[] {
  return groups.map(({ id, name }) => ({
    href: path`/firewall/${id}`,
    title: name,
    note: 'Firewall group',
    icon: BrickWall,
    terms: [term('name', name), term('id', id)],
  }));
}

export function poolEntries(pools: readonly DevicePoolReply[]): Entry[] {
  return pools.map(({ name, bus, devices }) => ({
    href: path`/pools/${name}`,
    title: name,
    note: `Pool of ${busNames[bus]} devices`,
    icon: Usb,
    terms: [...new Set([name, ...devices.flatMap((one) => [one.name, idsText(one)])])].map((text) =>
      term('name', text),
    ),
  }));
}

type Part = readonly [title: string, href: string, ...subjects: string[]];

/** For an entry of the menu, the tabs and pages below it, and what else a user may look for there. */
const parts: Readonly<Record<string, readonly Part[]>> = {
  VMs: [
    ['Import VM', '/import', 'VMware', 'Proxmox', 'libvirt', 'OVF'],
    ['Plan a move from vSphere', '/import/plan', 'RVTools', 'sizing'],
  ],
  Hosts: [
    ['Devices', '/devices', 'disks', 'drives', 'scrub'],
    ['Networks', '/networks', 'ports', 'bonds', 'bridges', 'VLANs', 'MTU'],
    ['Sites', '/sites', 'room', 'rack'],
    ['What if', '/what-if', 'capacity'],
    ['Updates', '/updates', 'upgrade', 'versions'],
  ],
  Storage: [
    ['Space', '/storage/space', 'full', 'drives', 'moves'],
    ['Storages', '/storage/storages', 'Ceph'],
  ],
  'Device pools': [['PCI and USB devices', '/pools', 'passthrough', 'GPU']],
  Failovers: [['Migrations', '/failovers/migrations']],
  Availability: [
    ['Drills', '/availability/drills'],
    ['Qualification', '/availability/qualification', 'qualify', 'hardware test', 'power cut'],
  ],
  Users: [['API tokens', '/users', 'password', 'second factor']],
  Settings: [
    ['High availability', '/settings/ha', 'HA', 'disarm', 'admission', 'cluster address'],
    ['Storage policies', '/settings/policies', 'policy', 'replicas'],
    ['Balancing', '/settings/balancing'],
    ['Encryption', '/settings/encryption'],
    ['Notifications', '/settings/notifications', 'email', 'e-mail', 'webhooks', 'alerts'],
    ['Login', '/settings/login', 'single sign-on', 'SSO', 'LDAP', 'Active Directory'],
  ],
};

export function pageEntries(): Entry[] {
  const menu = openNavigation().flatMap(({ entries }) => entries);
  const entryOf = (icon: LucideIcon, note: string, [title, href, ...subjects]: Part): Entry => {
    const terms = [title, ...subjects].map((text) => term('name', text));
    return { href, title, note, icon, terms };
  };
  return [
    ...menu.map(({ label, href, icon }) => entryOf(icon, 'Page', [label, href])),
    ...menu.flatMap(({ label, icon }) =>
      (parts[label] ?? []).map((part) => entryOf(icon, `Page under ${label}`, part)),
    ),
  ].filter(({ href }) => isOpenPage(href));
}

export interface Found {
  readonly entry: Entry;
  /** The terms other than its title by which it was found. */
  readonly by: readonly string[];
}

/** The `most` best matches, and the number of all. Equally good ones keep their order. */
export function find(entries: readonly Entry[], text: string, most: number) {
  const matchOf = matcherOf(text, { isTyping: true });
  const all = entries.flatMap((entry) => {
    const match = matchOf(entry.terms);
    return match === null ? [] : { entry, match };
  });
  const best = all.sort((a, b) => a.match.rank - b.match.rank).slice(0, most);
  const found = best.map(({ entry, match }): Found => {
    const others = match.terms.filter((one) => one !== entry.terms[0]);
    return { entry, by: [...new Set(others.map((one) => one.text))] };
  });
  return { found, count: all.length };
}
