// Checks this host's ports, and its paths to the other hosts. Only addresses of the member list are contacted.

import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { createServer } from 'node:net';
import {
  type Address,
  defaultPorts,
  formatAddress,
  type NetworkName,
  parseAddress,
} from '../../model/address.ts';
import { type HostKind, witnessMtu } from '../../model/host.ts';
import { succeeds } from '../../model/primitives/succeeds.ts';
import { qualificationLimits } from '../../model/qualification/steps.ts';
import type { Member } from '../../platform/net/members.ts';
import type { ClusterReply } from '../../schema/cluster/cluster.ts';
import { currentLink, readKept } from '../network/kept-layout.ts';
import {
  chooseAddress,
  findOwnAddress,
  type MachineNetwork,
  routeTo,
} from '../setup/machine-network.ts';
import { type Finding, findingsOf, formatMs, type Subject } from './finding.ts';
import { type Handshake, probeTcp } from './tcp-probe.ts';

const networks = ['storage', 'ha'] as const;
const networkTitles = { storage: 'storage', ha: 'HA' } as const;
/** Half of the time that a host allows for a TCP connect. */
const maxRoundTripMs = { full: 200, witness: 450 };
const handshakes = 5;

const addressOf = (member: Member, network: NetworkName): Address =>
  parseAddress(network === 'ha' ? member.haAddress : member.storageAddress) as Address;

export async function checkPorts(subject: Subject, machine: MachineNetwork): Promise<Finding[]> {
  const { config } = subject;
  const wanted =
    config === null
      ? chooseAddress(machine).best.flatMap(({ address: host }) =>
          networks.map((network) => ({ host, port: defaultPorts[network] })),
        )
      : networks.map((network) => parseAddress(config[network].address) as Address);
  if (wanted.length === 0) {
    const text = 'This machine has no address that other hosts could reach';
    return [
      findingsOf('ports').failed(text, 'Give a network card a static address.', 'no-address'),
    ];
  }
  return Promise.all(wanted.map((address) => checkPort(address, subject, machine)));
}

async function checkPort(
  address: Address,
  subject: Subject,
  machine: MachineNetwork,
): Promise<Finding> {
  const { ok, warning, failed } = findingsOf('ports');
  const text = formatAddress(address);
  if (!(await isOwn(address.host))) {
    const fix = 'Bring up its interface, or correct the address in the configuration.';
    return failed(`${text} is not an address of this machine`, fix, 'no-address');
  }
  // Binding the port to test it could make a daemon fail that is just starting.
  const isOpen = (await probeTcp(address)).outcome === 'accepted';
  if (isOpen && subject.status === null && !subject.isSilent) {
    const fix = `Find the program with \`ss -ltnp 'sport = ${address.port}'\`. Stop it, or choose another port.`;
    return failed(`${text} is in use, but no daemon answers`, fix, 'port-taken');
  }
  if (!isOpen && subject.status !== null) {
    const fix = 'Restart the daemon if you have changed its address; otherwise check the firewall.';
    return failed(`The daemon cannot be reached at ${text}`, fix, 'port-closed');
  }
  if (findOwnAddress(machine, address.host)?.isDynamic === true) {
    const fix = 'Make the address static, or reserve it in the DHCP server.';
    return warning(
      `${text} is a dynamic address; if it changes, the host is cut off`,
      fix,
      'dynamic-address',
    );
  }
  return ok(isOpen ? `The daemon listens on ${text}` : `${text} is free`);
}

async function isOwn(host: string): Promise<boolean> {
  const server = createServer();
  return succeeds(once(server.listen({ host, port: 0 }), 'listening')).finally(() =>
    server.close(),
  );
}

export async function checkRoundTrips(
  peers: readonly Member[],
  ownKind: HostKind = 'full',
): Promise<Finding[]> {
  const paths = peers.flatMap((peer) =>
    networks.map((network) => ({
      host: peer.name,
      network,
      address: addressOf(peer, network),
      isFar: [peer.kind, ownKind].includes('witness'),
    })),
  );
  // The timeouts of dead hosts pass together. The others are timed one by one, or they would wait for each other here.
  const first = await Promise.all(paths.map(({ address }) => probeTcp(address)));
  const findings: Finding[] = [];
  for (const [index, { host, network, address, isFar }] of paths.entries()) {
    const known = first[index];
    const result = known?.outcome === 'silent' ? known : await probeTcp(address, handshakes);
    findings.push(judgeRoundTrip(host, network, address, result, isFar));
  }
  return findings;
}

/** `isFar`: one of the two hosts is a witness, for which no write waits. */
export function judgeRoundTrip(
  host: string,
  network: NetworkName,
  address: Address,
  result: Handshake,
  isFar = false,
): Finding {
  const { ok, warning, failed } = findingsOf('round-trip');
  const path = `${host}, ${networkTitles[network]} (${formatAddress(address)})`;
  const firewall = `that firewalls allow TCP port ${address.port}`;
  if (result.outcome === 'silent') {
    return failed(
      `${path}: ${result.why}`,
      `Check that ${host} is up, and ${firewall}.`,
      'peer-unreachable',
    );
  }
  const text = `${path}: ${formatMs(result.roundTripMs)}`;
  if (result.outcome === 'refused') {
    const fix = `Run \`holdfast doctor\` on ${host}, and check ${firewall}.`;
    return failed(`${text}, but the connection is refused`, fix, 'peer-unreachable');
  }
  const fix = 'Look for a congested link, or use a network with a shorter path.';
  const maxMs = maxRoundTripMs[isFar ? 'witness' : 'full'];
  if (result.roundTripMs >= maxMs) {
    return failed(
      `${text}; ${isFar ? 'a witness needs' : 'hosts need'} less than ${maxMs} ms`,
      fix,
      'slow-round-trip',
    );
  }
  const isSlow =
    !isFar && network === 'storage' && result.roundTripMs > qualificationLimits.slowRoundTripMs;
  return isSlow
    ? warning(`${text}; every write of a guest waits for this`, fix, 'slow-round-trip')
    : ok(text);
}

/** Another CA keeps the daemons from a session just as a wrong MTU does. A daemon of an older release sends no warnings. */
function otherCaWarning(status: Partial<ClusterReply> | null, host: string) {
  return status?.warnings?.find(
    ({ code, subjects }) => code === 'ca-rotation' && subjects?.some(({ name }) => name === host),
  );
}

/** Reports the verdict of the daemon's link probes. A probe that is dropped costs its session, so none is added. */
export async function checkMtu(
  { status, config }: Subject,
  peers: readonly Member[],
  machine: MachineNetwork,
): Promise<Finding[]> {
  const { ok, skipped, warning, failed } = findingsOf('mtu');
  const info = (host: string) => status?.hosts.find(({ name }) => name === host);
  const check = async (peer: Member): Promise<Finding> => {
    const target = await lookup(addressOf(peer, 'storage').host).catch(() => null);
    const route = target === null ? null : await routeTo(machine, target.address);
    if (target === null || route === null) return skipped(`${peer.name}: no route to it`);
    const path = `${peer.name}: MTU ${route.mtu} on ${route.device}`;
    const headerBytes = target.family === 6 ? 48 : 28;
    const ping = `\`ping -M do -s ${route.mtu - headerBytes} ${target.address}\``;
    const own = status === null ? undefined : info(status.answeredBy);
    if (own === undefined) {
      return skipped(`${path}; no daemon probes the path`, `Test it with ${ping}.`);
    }
    const ofCa = otherCaWarning(status, peer.name);
    if (ofCa !== undefined) return findingsOf('daemon').failed(ofCa.text, ofCa.fix, 'other-ca');
    const other = info(peer.name);
    const fix = `Give both hosts and the switches between them the same MTU, and test it with ${ping}.`;
    if (own.blackHoles.includes(peer.name) || other?.blackHoles.includes(own.name) === true) {
      return failed(`${path}, but large frames are dropped`, fix, 'large-frames-lost');
    }
    if (other === undefined || other.storage === 'unreachable' || own.detours.includes(peer.name)) {
      // A TLS handshake can be too large for the path already, and then no probe is ever sent.
      const { outcome } = await probeTcp(addressOf(peer, 'storage'));
      if (outcome !== 'accepted') return skipped(`${path}; the daemon has no session to probe`);
      const text = `${path}; it accepts connections, but the daemons have no session on it`;
      return warning(
        text,
        `The logs of both daemons say if one refuses the other's certificate or release. If neither does, the MTU may be wrong. ${fix}`,
        'no-session',
      );
    }
    if ([peer.kind, config?.kind].includes('witness'))
      return ok(`${path}; the connections of a witness need a path MTU of only ${witnessMtu}`);
    return ok(`${path}; the daemon's probes have found no loss of large frames`);
  };
  return Promise.all(peers.map(check));
}

export async function checkNetworkFiles(root = '/'): Promise<Finding[]> {
  if ((await readKept(root)).layout !== null) return [];
  const text = `The files in ${currentLink} are damaged or edited; the next boot may have no network`;
  return [
    findingsOf('bridges').warning(
      text,
      'Write them again with `holdfast network apply FILE --take-over`.',
      'network-files',
    ),
  ];
}
