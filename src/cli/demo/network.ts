// The demo's network. With the privileges for it, each host is a network namespace with a bridge, and the guests share
// a segment with a client. Otherwise the hosts are loopback addresses, and each guest has QEMU's restricted user
// network with forwarded loopback ports. Either way a guest keeps its address when it moves, and can reach nothing else.

import { createHash, randomInt } from 'node:crypto';
import { createServer } from 'node:net';
import {
  guestBridge,
  makeGuestNetwork,
  segmentAddress,
  segmentPrefixLength,
} from '../../lab/infra/guest-network.ts';
import {
  addressOf,
  besideHosts,
  inHost,
  makeNamespaces,
  removeNamespaces,
} from '../../lab/infra/namespaces.ts';
import { relayHttps } from '../../lab/infra/relay.ts';
import { run } from '../../lab/program.ts';
import { defaultPorts } from '../../model/address.ts';
import type { IpConfig } from '../../model/vm/cloud-init.ts';
import type { NicRequestBody } from '../../schema/vm/devices.ts';
import type { Reporter } from './reporter.ts';

const guestPorts = { http: 80, ssh: 22 } as const;
/** Not 8080 and 2222: a server that listens on all addresses of the machine often has those. */
const forwardedPorts = { http: 7480, ssh: 7422 } as const;
/** The last byte of the first guest's address. Those of the hosts are lower. */
const firstGuest = 11;

/** How a guest is attached, and where a client reaches it. */
export interface GuestLink {
  readonly nic: NicRequestBody;
  readonly ip: IpConfig;
  readonly address: string;
  readonly url: string;
  readonly sshPort: number;
}

export interface DemoNetwork {
  /** Arguments to put before a command that is to run on the host. */
  onHost(host: string): readonly string[];
  /** Arguments to put before a command that is to reach the guests. */
  readonly onClient: readonly string[];
  /** Hosts and guests are counted from 0. */
  hostAddress(index: number): string;
  guestLink(index: number): GuestLink;
  /** Resolves with an address of the client's machine that the hosts reach. */
  addCephAddress(): Promise<string>;
  /** Lets a browser on this machine reach the hosts. Resolves with their URLs, or with none if their addresses do. */
  relayHttps(): Promise<readonly string[]>;
}

/** The namespaces are named after the folder, so that whoever removes the folder finds them. */
export function labOf(folder: string): string {
  return `demo${createHash('sha256').update(folder).digest('hex').slice(0, 8)}`;
}

export async function makeNetwork(
  folder: string,
  hosts: readonly string[],
  reporter: Reporter,
  signal: AbortSignal,
): Promise<DemoNetwork> {
  try {
    const network = await bridgedNetwork(labOf(folder), hosts);
    reporter.say(`each host is a network namespace with a bridge ${guestBridge} for its guests`);
    return network;
  } catch (error) {
    signal.throwIfAborted();
    await removeNetwork(folder);
    const why =
      process.getuid?.() === 0 ? (error as Error).message.split('\n')[0] : 'they need root';
    reporter.say(`network namespaces with tap devices are not available (${why});`);
    reporter.say('using restricted user networking, with ports forwarded on loopback');
    return loopbackNetwork(await freeLoopbackPrefix());
  }
}

/** The demo's processes must have ended. */
export function removeNetwork(folder: string): Promise<void> {
  return removeNamespaces(labOf(folder));
}

async function bridgedNetwork(lab: string, hosts: readonly string[]): Promise<DemoNetwork> {
  await makeNamespaces({ lab, hosts, networks: ['storage'] });
  // A container may allow namespaces and still lack /dev/net/tun.
  await run([...besideHosts(lab), 'ip', 'tuntap', 'add', 'mode', 'tap', 'name', 'check']);
  await makeGuestNetwork(lab, hosts);
  return {
    onHost: (host) => inHost(lab, host),
    onClient: besideHosts(lab),
    hostAddress: (index) => addressOf('storage', index),
    relayHttps: () => relayHttps(lab, 'storage', hosts.length),
    async addCephAddress() {
      const address = addressOf('storage', 253);
      await run([...besideHosts(lab), 'ip', 'addr', 'replace', `${address}/24`, 'dev', 'storage']);
      return address;
    },
    guestLink(index) {
      const address = segmentAddress(firstGuest + index);
      return {
        nic: { bridge: guestBridge },
        ip: { address: `${address}/${segmentPrefixLength}` },
        address,
        url: `http://${address}/`,
        sshPort: guestPorts.ssh,
      };
    },
  };
}

function loopbackNetwork(prefix: string): DemoNetwork {
  return {
    onHost: () => [],
    onClient: [],
    relayHttps: async () => [],
    addCephAddress: async () => `${prefix}.254`,
    hostAddress: (index) => `${prefix}.${index + 1}`,
    guestLink(index) {
      const address = `${prefix}.${firstGuest + index}`;
      const forwards = (['http', 'ssh'] as const).map((service) => ({
        hostAddress: address,
        hostPort: forwardedPorts[service],
        guestPort: guestPorts[service],
      }));
      return {
        nic: { user: true, restrict: true, forwards },
        ip: 'dhcp',
        address,
        url: `http://${address}:${forwardedPorts.http}/`,
        sshPort: forwardedPorts.ssh,
      };
    },
  };
}

/** The first three bytes of a loopback network that no other demo uses. So several demos can run at once, and no
 * outgoing connection takes one of the ports (those come from 127.0.0.1). */
async function freeLoopbackPrefix(): Promise<string> {
  const { storage, ha } = defaultPorts;
  for (let attempt = 0; attempt < 20; attempt += 1) {
    const prefix = `127.${randomInt(1, 255)}.${randomInt(0, 256)}`;
    // Of two hosts, because a kept demo lacks its first one.
    const checks = [1, 2].flatMap((host) =>
      [storage, ha].map((port) => isFree(`${prefix}.${host}`, port)),
    );
    if ((await Promise.all(checks)).every(Boolean)) return prefix;
  }
  throw new Error(`no loopback addresses with free ports ${storage} and ${ha} were found`);
}

function isFree(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen({ host, port }, () => server.close(() => resolve(true)));
  });
}
