// What a host hears before it changes its network, and whether it hears all that afterwards. Only an answer counts: the
// absence of a fault proves nothing. See docs/internals/protocols/host-networks.md.

import { parseAddress } from '../../../model/address.ts';
import type { HostId } from '../../../model/ids.ts';
import { type GuestContact, networkText } from '../../../model/network/guest-networks.ts';
import type { KnownAddress, NetworkOrder } from '../../../model/network/host-change.ts';
import {
  addressesIn,
  type HostLayout,
  isNeighbour,
  mtuOf,
} from '../../../model/network/host-layout.ts';
import { ipVersion } from '../../../model/network/ip.ts';
import { mapInPool } from '../../../model/primitives/pool.ts';
import { namesText } from '../../../model/text/names-text.ts';
import { typedPeer } from '../../../peer/typed-peer.ts';
import type { HostNetwork } from '../../../ports/host-network.ts';
import type { HostContext } from '../../context/host.ts';
import { daemonAddresses } from './facts.ts';
import type { HostNetworkMessages } from './messages.ts';
import { changeProgressOf } from './status.ts';

export interface Contact {
  /** Such as `h2`, and `on the storage network`. */
  readonly text: string;
  readonly place?: string;
  /** `sinceMs`: probes that passed earlier do not count. */
  isHeard(sinceMs: number): Promise<boolean>;
}

export interface Hearing {
  /** The sessions with the other hosts, on which guests depend. */
  readonly sessions: readonly Contact[];
  readonly others: readonly Contact[];
  /** Hosts in subnets that are new. They decide nothing. */
  readonly hoped: readonly Contact[];
}

/** Several jumbo frames. A session that has agreed on packets which no longer pass cannot carry it. */
const echoText = '.'.repeat(32 * 1024);
/** The sessions cover all hosts, so a few pings in each subnet suffice. */
const hostsPerSubnet = 4;
const atOnce = 16;

export async function unheard(contacts: readonly Contact[], sinceMs: number): Promise<Contact[]> {
  const heard = await mapInPool(contacts, atOnce, (contact) => contact.isHeard(sinceMs));
  return contacts.filter((_, index) => !heard[index]);
}

/** Such as `h1, h2 on the HA network; a router at 192.0.2.1`. */
export function contactsText(contacts: readonly Contact[]): string {
  const at = (place?: string): string[] =>
    contacts.flatMap((it) => (it.place === place ? it.text : [])).sort();
  const places = [...new Set(contacts.map(({ place }) => place))];
  return places.map((place) => `${namesText(at(place), 4)} ${place ?? ''}`.trim()).join('; ');
}

/** One lost packet must not excuse the change from a check. */
async function heardNow(contacts: readonly Contact[]): Promise<Contact[]> {
  const silent = await unheard(await unheard(contacts, -Infinity), -Infinity);
  return contacts.filter((contact) => !silent.includes(contact));
}

export async function listen(
  context: HostContext,
  port: HostNetwork,
  order: NetworkOrder,
  layouts: {
    readonly from: HostLayout;
    readonly to: HostLayout;
    readonly gateways: readonly string[];
  },
): Promise<Hearing> {
  const pings = createPings(context, port, order, layouts);
  const { neighbours, hoped } = await pings.neighbours();
  return {
    sessions: await heardNow(sessionsOf(context)),
    others: [
      ...(await pings.own()),
      ...(await pings.routers(layouts.gateways)),
      ...neighbours,
      ...guestNetworksOf(context),
    ],
    hoped,
  };
}

function sessionsOf({ self, peer, storagePeer, timings }: HostContext): Contact[] {
  return Object.entries({ HA: peer, storage: storagePeer }).flatMap(([network, one]) =>
    one
      .connected()
      .filter((host) => host !== self)
      .map((host) => ({
        text: host,
        place: `on the ${network} network`,
        isHeard: () =>
          typedPeer<HostNetworkMessages>(one)
            .ask(host, 'hostNetwork.echo', echoText, timings.suspectAfterMs)
            .then(
              () => true,
              () => false,
            ),
      })),
  );
}

function guestNetworksOf({ guestContacts, settings }: HostContext): Contact[] {
  const nameOf = (it: GuestContact): string => {
    const name = settings.get('privateNetwork', it.bridge)?.name;
    return name === undefined ? networkText(it) : `the private network ${name}`;
  };
  const textOf = (it: GuestContact): string =>
    `${it.mtu === undefined ? '' : `packets of ${it.mtu} bytes on `}${nameOf(it)}`;
  return guestContacts().map((before) => ({
    text: textOf(before),
    isHeard: async (sinceMs) =>
      guestContacts().some(
        ({ bridge, vlan, mtu, atMs }) =>
          atMs >= sinceMs && bridge === before.bridge && vlan === before.vlan && mtu === before.mtu,
      ),
  }));
}

function createPings(
  context: HostContext,
  port: HostNetwork,
  order: NetworkOrder,
  layouts: Parameters<typeof listen>[3],
) {
  const { self, members, addressesOf } = context;

  function ping(text: string, ip: string, mtu?: number): Contact {
    const size = mtu === undefined ? '' : ` with packets of ${mtu} bytes`;
    return { text: `${text}${size}`, isHeard: () => port.reaches(ip, mtu) };
  }

  /** Null if the address is this host's, or is not there at present. */
  function mtuNow({ host, mtuBefore, mtuAfter }: KnownAddress): number | null {
    if (host === self) return null;
    return changeProgressOf(context, order, host)?.isKept ? mtuAfter : mtuBefore;
  }

  return {
    /** Other hosts connect to its own addresses. Hosts that go by names must also be found again, for new sessions. */
    own(): Promise<Contact[]> {
      const namesOf = (host: HostId): string[] =>
        [addressesOf(host)?.storageAddress, addressesOf(host)?.haAddress]
          .flatMap((address = '') => parseAddress(address)?.host ?? [])
          .filter((name) => ipVersion(name) === null);
      const names = [...new Set([self, ...members()].flatMap(namesOf))].slice(0, hostsPerSubnet);
      const own = daemonAddresses(context, self).map((ip) => ping(`its own address ${ip}`, ip));
      return heardNow([...own, ...names.map((name) => ping(name, name))]);
    },

    /** The router to a destination must answer if the last one did. `gateways` includes those from DHCP. */
    async routers(gateways: readonly string[]): Promise<Contact[]> {
      const defaults = (list: readonly string[]) =>
        list.map((via) => ({ to: `IPv${ipVersion(via)}`, via }));
      const routesIn = (layout: HostLayout) =>
        Object.values(layout).flatMap((it) => [
          ...defaults(it.gateways ?? []),
          ...(it.routes ?? []),
        ]);
      const before = [...defaults(gateways), ...routesIn(layouts.from)];
      const fixed = routesIn(layouts.to);
      const hasLease =
        Object.values(layouts.to).some(({ dhcp }) => dhcp) &&
        !fixed.some(({ to }) => to === 'IPv4');
      const after = [
        ...fixed,
        ...(hasLease ? defaults(gateways).filter(({ to }) => to === 'IPv4') : []),
      ];
      const old = [...new Set(before.map(({ via }) => via))].map((ip) => ping(ip, ip));
      const answering = new Set((await heardNow(old)).map(({ text }) => text));
      const needed = after.filter(
        ({ to, via }) =>
          answering.has(via) || before.some((it) => it.to === to && answering.has(it.via)),
      );
      return [...new Set(needed.map(({ via }) => via))].map((ip) => ping(`a router at ${ip}`, ip));
    },

    /** Other hosts in each subnet, with small packets and with the largest that both ends take. */
    async neighbours(): Promise<{ neighbours: Contact[]; hoped: Contact[] }> {
      const [neighbours, hoped]: [Contact[], Contact[]] = [[], []];
      for (const name of new Set(addressesIn(layouts.to).map(({ on }) => on))) {
        const near = order.addresses
          .flatMap((it) => {
            const mtu = mtuNow(it);
            return mtu !== null && isNeighbour(layouts.to[name] ?? {}, it.ip) ? { ...it, mtu } : [];
          })
          .sort((a, b) => b.mtu - a.mtu);
        await mapInPool(
          near.slice(0, hostsPerSubnet),
          hostsPerSubnet,
          async ({ host, ip, mtu }) => {
            const old = Object.keys(layouts.from).find((one) =>
              isNeighbour(layouts.from[one] ?? {}, ip),
            );
            const size = Math.min(mtu, mtuOf(layouts.to, name));
            const [small, large] = [undefined, size].map((it) =>
              ping(`${host} at ${ip}`, ip, it),
            ) as [Contact, Contact];
            if (old === undefined) return void hoped.push(small, large);
            const isNewSize = size !== Math.min(mtu, mtuOf(layouts.from, old));
            const heard = await heardNow(isNewSize ? [small] : [small, large]);
            neighbours.push(...heard, ...(isNewSize && heard.length > 0 ? [large] : []));
          },
        );
      }
      return { neighbours, hoped };
    },
  };
}
