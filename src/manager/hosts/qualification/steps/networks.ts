// The step `networks`: each host must exchange small and large frames with the other hosts on each network of guests. The frames
// are those of the daemons' usual probes, so they take no address and need no guest.

import {
  defaultMtu,
  type GuestNetwork,
  maxProbedMtus,
  networksOf,
} from '../../../../model/network/guest-networks.ts';
import { isPrivateBridge, isTestBridge } from '../../../../model/network/private-networks.ts';
import { namedVlans, vlansText } from '../../../../model/network/vlan-ranges.ts';
import { append } from '../../../../model/primitives/multimap.ts';
import { mapInPool } from '../../../../model/primitives/pool.ts';
import { hostsText } from '../../../../model/qualification/figures.ts';
import { qualificationLimits } from '../../../../model/qualification/steps.ts';
import { counted } from '../../../../model/text/counted.ts';
import { roughDuration } from '../../../../model/text/rough-duration.ts';
import { flatMapOf, inSlices } from '../../../../ports/slices.ts';
import { stretched } from '../messages.ts';
import { type Member, NotRun, numbersOf, type Run } from '../run.ts';

interface Network extends GuestNetwork {
  readonly mtu: number;
  /** Only an uplink has it, so it may exist on no switch. */
  readonly isGuessed: boolean;
}

/** Several rounds of the large probes. */
const patienceMs = 40_000;

const faults = {
  bridge: {
    code: 'network-missing',
    text: (it: string, hosts: string) => `${it}: the bridge is missing on ${hosts}`,
    next: 'Create the bridge with `holdfast network apply`. Until then, VMs on it cannot run there.',
  },
  small: {
    code: 'network-missing',
    text: (it: string, hosts: string) => `${it}: frames of ${hosts} reach no other host`,
    next: "Check that the bridge's uplink (`bridge vlan`) and its switch port both carry this network. VLANs need a bridge with `vlan_filtering`.",
  },
  large: {
    code: 'network-mtu',
    text: (it: string, hosts: string, mtu: number) =>
      `${it}: small frames of ${hosts} pass, but packets of ${mtu} bytes do not`,
    next: 'Give the bridge, its uplink and the switch port at least this MTU.',
  },
  split: {
    code: 'network-missing',
    text: (it: string, hosts: string, mtu: number) =>
      `${it}: the network is split. Packets of ${mtu} bytes from ${hosts} reach only some of the hosts`,
    next: 'Check that the links between the switches carry this network, with this MTU.',
  },
} as const;
type FaultName = keyof typeof faults;

const keyOf = (host: Member, { bridge, vlan }: GuestNetwork, mtu?: number): string =>
  `${host.number} ${bridge} ${vlan} ${mtu}`;

export async function probeNetworks(run: Run): Promise<void> {
  const hosts = run.answering(run.fullHosts);
  if (hosts.length < 2) throw new NotRun('It needs two hosts for guests', run.fullHosts.length > 1);
  const networks = await networksToProbe(run, hosts);
  if (networks.length === 0)
    throw new NotRun(
      'No bridge has a port, bond or VLAN as its uplink. `--network` tests any other bridge',
      false,
    );
  const offers = new Map(run.context.hosts().map((it) => [it.name, it.capabilities]));
  const heard = new Set<string>();
  const hasBridge = (host: Member, it: Network): boolean =>
    offers.get(host.name)?.bridges.includes(it.bridge) === true ||
    offers.get(host.name)?.networkFaults?.some(({ bridge }) => bridge === it.bridge) === true;
  const faultOf = (host: Member, it: Network): FaultName | null => {
    if (!hasBridge(host, it)) return 'bridge';
    if (hosts.every((other) => other === host || !hasBridge(other, it))) return null;
    if (!heard.has(keyOf(host, it))) return 'small';
    return heard.has(keyOf(host, it, it.mtu)) ? null : 'large';
  };
  const listen = async (host: Member): Promise<boolean> => {
    const contacts = await run.ask(host, 'qualify.probe', networks);
    if (contacts === null) throw new NotRun(`Host ${host.number} does not probe guest networks`);
    for (const it of contacts) heard.add(keyOf(host, it, it.mtu));
    return networks.every((it) => (faultOf(host, it) ?? 'bridge') === 'bridge');
  };
  const { clock, timings } = run.context;
  const [beganMs, limitMs] = [clock.now(), stretched(patienceMs, timings)];
  const doing = `probing ${counted(networks.length, 'network')} for up to ${roughDuration(limitMs)}`;
  await run.until(patienceMs, async () => {
    run.progress(doing, Math.min(1, (clock.now() - beganMs) / limitMs));
    return (await Promise.all(hosts.map(listen))).every(Boolean);
  });
  const isApart = await findSplits(run, hosts, networks, (host, it) => faultOf(host, it) === null);
  await Promise.allSettled(hosts.map((host) => run.ask(host, 'qualify.probe', [])));
  report(run, hosts, networks, (host, it) => (isApart(host, it) ? 'split' : faultOf(host, it)));
}

/** Hosts on one switch are each other's partners. So all that have a partner must also reach the first of them. */
async function findSplits(
  run: Run,
  hosts: readonly Member[],
  networks: readonly Network[],
  hasPartner: (host: Member, network: Network) => boolean,
): Promise<(host: Member, network: Network) => boolean> {
  const unproven = new Map(hosts.map((host) => [host, new Map<Network, Member>()]));
  for (const network of networks) {
    const [first, ...others] = hosts.filter((host) => hasPartner(host, network));
    // Two groups need four hosts.
    if (first && others.length >= 3)
      for (const host of others) unproven.get(host)?.set(network, first);
  }
  const prove = async ([host, targets]: [Member, Map<Network, Member>]): Promise<boolean> => {
    await run.ask(host, 'qualify.probe', networks);
    const attempts = [...new Set(targets.values())].map(async (target) => {
      const open = networks.filter((it) => targets.get(it) === target);
      const passing = await run.ask(host, 'qualify.passing', { to: target.name, networks: open });
      const keys = new Set(passing.map((it) => keyOf(target, it, it.mtu)));
      for (const [it, to] of targets) if (keys.has(keyOf(to, it, it.mtu))) targets.delete(it);
    });
    await Promise.all(attempts);
    return targets.size === 0;
  };
  run.progress('looking for split networks', 1);
  // A few at a time, or the first host would drop their frames.
  await run.until(patienceMs, async () =>
    (await mapInPool([...unproven], 8, prove)).every(Boolean),
  );
  return (host, network) => unproven.get(host)?.has(network) === true;
}

async function networksToProbe(run: Run, hosts: readonly Member[]): Promise<Network[]> {
  const { storage, clock } = run.context;
  const cards = flatMapOf(storage.vmIds(), (vm) => storage.vm(vm)?.spec.nics ?? []);
  const uplinks = await Promise.all(hosts.map((host) => run.ask(host, 'qualify.uplinks', null)));
  const guessed = uplinks.flat().flatMap(({ bridge, vlans }) => {
    const tagged = vlans.flatMap((range) => {
      const named = namedVlans(range);
      if (named.length > 0) return named;
      run.note(`Of ${vlansText([range])}, only those that VMs use or you have named were probed`);
      return [];
    });
    return [0, ...tagged].map((vlan) => ({ bridge, vlan }));
  });
  // A bridge that has an uplink on no host is isolated on purpose.
  const used = networksOf(await inSlices(clock, cards)).filter(({ bridge }) =>
    isPrivateBridge(bridge) ? !isTestBridge(bridge) : guessed.some((it) => it.bridge === bridge),
  );
  const named = networksOf([...used, ...(run.request.networks ?? [])]);
  const all = networksOf([...named, ...guessed]).map((it, index) => ({
    mtu: defaultMtu,
    ...(named[index] ?? it),
    isGuessed: !named[index],
  }));
  // The probes have limits, and the networks of VMs must not lose their place.
  const mtusOf = (bridge: string): number[] => [
    ...new Set(
      [...used, ...all].flatMap((it) => (it.bridge === bridge ? (it.mtu ?? defaultMtu) : [])),
    ),
  ];
  const probed = all
    .slice(0, qualificationLimits.maxNetworks)
    .filter(({ bridge, mtu }) => mtusOf(bridge).indexOf(mtu) < maxProbedMtus);
  if (probed.length < all.length)
    run.skip(
      `Left out ${counted(all.length - probed.length, 'network')}: there are too many VLANs or MTUs`,
    );
  return probed.sort((a, b) =>
    a.bridge === b.bridge ? a.vlan - b.vlan : a.bridge < b.bridge ? -1 : 1,
  );
}

/** The VLANs of a bridge that have the same fault on the same hosts make one finding. */
function report(
  run: Run,
  hosts: readonly Member[],
  networks: readonly Network[],
  faultOf: (host: Member, network: Network) => FaultName | null,
): void {
  run.bridges.push(...new Set(networks.map(({ bridge }) => bridge)));
  const groups = new Map<string, number[]>();
  for (const network of networks) {
    const { vlan, mtu, isGuessed } = network;
    const bridge = run.bridges.indexOf(network.bridge) + 1;
    const having = (fault: FaultName | null): number[] =>
      numbersOf(hosts.filter((host) => faultOf(host, network) === fault));
    const isUnused = isGuessed && having(null).length + having('large').length < 2;
    // A trunk need not have an untagged network.
    const isTrunk = networks.some((it) => it.bridge === network.bridge && it.vlan > 0);
    if (isUnused && vlan === 0 && isTrunk) continue;
    const reached = having('bridge').length < hosts.length - 1 ? having(null) : [];
    const missing = numbersOf(hosts).filter((host) => !having(null).includes(host));
    run.facts.networks.push({ bridge, vlan, mtu, reached, missing });
    for (const fault of Object.keys(faults) as FaultName[]) {
      // Only some hosts may be meant to have a bridge.
      const isNamed = run.request.networks?.some((it) => it.bridge === network.bridge) === true;
      // And each rack may have its own VLAN of one number, if no guest uses it.
      const isDoubtful = { bridge: !isNamed, small: isUnused, large: isUnused, split: isGuessed }[
        fault
      ];
      const size = fault === 'large' || fault === 'split' ? mtu : 0;
      const group: Group = [fault, bridge, having(fault), size, isDoubtful];
      if (having(fault).length > 0) append(groups, JSON.stringify(group), vlan);
    }
  }
  for (const [key, vlans] of groups) {
    const [fault, bridge, faulty, mtu, isDoubtful] = JSON.parse(key) as Group;
    const { code, text, next } = faults[fault];
    const said = text(`Bridge ${bridge}, ${listOf(vlans)}`, hostsText(faulty), mtu);
    run.find({
      code,
      severity: isDoubtful ? 'warning' : 'failed',
      hosts: faulty,
      text: said,
      next,
    });
  }
  run.note(`Probed ${counted(run.facts.networks.length, 'network')}`);
}

type Group = [fault: FaultName, bridge: number, hosts: number[], mtu: number, isDoubtful: boolean];

function listOf(vlans: readonly number[]): string {
  const tagged = vlans.filter((vlan) => vlan > 0).map(String);
  const parts = [vlans.includes(0) && 'untagged', tagged.length > 0 && vlansText(tagged)];
  return parts.filter(Boolean).join(' and ');
}
