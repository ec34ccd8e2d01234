// Chooses the address at which Ansible reaches a guest's SSH server. What the VM's definition says comes before what
// the guest reports, which its root can choose freely.

import { BlockList, isIP } from 'node:net';
import { maxNics } from '../../model/vm/nic.ts';
import type { VmReply } from '../../schema/vm/vm.ts';

export interface SshAddress {
  readonly host: string;
  /** Absent: the usual one. */
  readonly port?: number;
}

type Vm = Pick<VmReply, 'host' | 'addresses' | 'pending'> & {
  readonly spec: Pick<VmReply['spec'], 'nics' | 'cloudInit'>;
};
type Nics = NonNullable<VmReply['spec']['nics']>;

const sshPort = 22;

function subnets(...list: readonly string[]): (address: string) => boolean {
  const family = (address: string) => (isIP(address) === 6 ? 'ipv6' : 'ipv4');
  const blocks = new BlockList();
  for (const [network = '', length] of list.map((subnet) => subnet.split('/'))) {
    blocks.addSubnet(network, Number(length), family(network));
  }
  return (address) => blocks.check(address, family(address));
}

const isLoopback = subnets('127.0.0.0/8');
/** Unspecified, link-local and multicast. */
const isNoHost = subnets(
  '0.0.0.0/8',
  '169.254.0.0/16',
  '224.0.0.0/3',
  '::/127',
  'fe80::/10',
  'ff00::/8',
);

/** What QEMU gives to user-mode cards. */
const isInQemu = subnets(
  ...Array.from({ length: maxNics }, (_, index) => `10.0.${2 + index}.15/32`),
  'fec0::/48',
);

const isUsable = (address: string): boolean =>
  isIP(address) !== 0 && !address.includes('%') && !isLoopback(address) && !isNoHost(address);

/** `localHost`: the host on whose machine this runs, if any. Null if no address is known to lead to the guest. */
export function sshAddress(vm: Vm, localHost: string | null): SshAddress | null {
  const pendingNics = vm.pending.find(({ field }) => field === 'nics');
  const nics =
    (pendingNics === undefined ? vm.spec.nics : (pendingNics.active as Nics | null)) ?? [];
  const host = bridgedAddress(vm, nics);
  return host === undefined ? forwardedPort(vm, nics, localHost) : { host };
}

function bridgedAddress({ spec, addresses, pending }: Vm, nics: Nics): string | undefined {
  const bridged = nics.filter(({ bridge }) => bridge !== undefined);
  if (bridged.length === 0) return undefined;
  const configured = bridged
    .map(({ name }) => spec.cloudInit?.ip?.[name])
    .map((ip) => (typeof ip === 'object' ? ip.address.replace(/\/.*/, '') : ''))
    .filter(isUsable);
  const hasUserNic = bridged.length < nics.length;
  const reported = addresses.filter((one) => isUsable(one) && !(hasUserNic && isInQemu(one)));
  // Until its next start the guest may have a former address, which the definition no longer tells.
  const isOutdated =
    pending.some(({ field }) => field === 'cloudInitRevision') &&
    !configured.some((address) => reported.includes(address));
  return (isOutdated ? [...reported, ...configured] : [...configured, ...reported])[0];
}

/** A port on loopback leads to the guest only on the machine that runs it. Elsewhere it may lead to another. */
function forwardedPort({ host }: Vm, nics: Nics, localHost: string | null): SshAddress | null {
  if (host === null) return null;
  for (const forward of nics.flatMap(({ forwards = [] }) => forwards)) {
    const { protocol = 'tcp', hostAddress = '127.0.0.1', hostPort: port, guestPort } = forward;
    if (protocol !== 'tcp' || guestPort !== sshPort) continue;
    if (hostAddress === '0.0.0.0') return { host: host === localHost ? '127.0.0.1' : host, port };
    if (!isLoopback(hostAddress) || host === localHost) return { host: hostAddress, port };
  }
  return null;
}
