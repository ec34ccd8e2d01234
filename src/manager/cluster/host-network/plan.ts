// The plan of a change of the hosts' networks: what each host is to get, in which order, and the reasons to refuse it.

import { asHoldfastError, HoldfastError } from '../../../model/errors.ts';
import type { HostId } from '../../../model/ids.ts';
import type { KnownAddress, NetworkTurn } from '../../../model/network/host-change.ts';
import {
  addressesIn,
  type HostLayout,
  isLinkLocal,
  mtuOf,
} from '../../../model/network/host-layout.ts';
import { managerText, type NetworkReport } from '../../../model/network/host-report.ts';
import { layoutProblems } from '../../../model/network/layout-problems.ts';
import {
  declinesGateway,
  type FileProblem,
  fileProblems,
  layoutIn,
  pathIn,
} from '../../../model/network/network-file.ts';
import { vlanBounds, vlanLimits, vlanRanges } from '../../../model/network/vlan-ranges.ts';
import { namesText } from '../../../model/text/names-text.ts';
import type { AnyNetwork } from '../../../peer/any-network.ts';
import { inSlices, pacing } from '../../../ports/slices.ts';
import type { NetworkPlan, NetworkRequest } from '../../../schema/network/host-network.ts';
import type { HostContext } from '../../context/host.ts';
import { refused } from '../../refused.ts';
import { faultOf } from '../update/health.ts';
import { type AbsenceContext, maintenanceRefusals, planAbsence, turnsOf } from '../update/plan.ts';
import { addressFacts, usedNetworks } from './facts.ts';
import { checksumOf, type HostPlan, planHost, type UsedNetwork } from './host-plan.ts';
import { type HostNetworkMessages, inspectTimeoutMs } from './messages.ts';

export interface NetworkContext extends AbsenceContext {
  readonly network: AnyNetwork<HostNetworkMessages>;
}

export interface Planned {
  readonly plan: NetworkPlan;
  readonly turns: readonly NetworkTurn[];
  readonly addresses: readonly KnownAddress[];
}

/** By host; the reason if it has not answered. */
export type Reports = ReadonlyMap<HostId, NetworkReport | string>;

export async function inspectAll({ network, members }: NetworkContext): Promise<Reports> {
  const asking = [...members()].sort().map(async (host) => {
    const report = await network
      .ask(host, 'hostNetwork.inspect', null, inspectTimeoutMs)
      .catch((error: unknown) => asHoldfastError(error).message);
    return [host, report] as const;
  });
  return new Map(await Promise.all(asking));
}

const plain = (text: string): FileProblem => ({ text, path: [] });

export async function planChange(
  context: NetworkContext,
  request: NetworkRequest,
): Promise<Planned> {
  const hosts = await hostsOf(context, request);
  const reports = await inspectAll(context);
  const facts = { used: await usedNetworks(context), takeOver: request.takeOver === true };
  const rivals = await context.rivals.refusals({ kind: 'networkChange' });
  const refusals = [...rivals.map(plain), ...strangers(context, request)];
  const plans = new Map<HostId, HostPlan>();
  const pace = pacing(context.clock);
  let isMeant = false;
  for (const host of hosts) {
    await pace();
    const report = reports.get(host) ?? '';
    if (typeof report === 'string') {
      refusals.push(plain(`${report} (--hosts names the hosts to change without it)`));
      continue;
    }
    const given = layoutFor(host, report, request, facts.used);
    isMeant ||= given !== null;
    if (typeof given === 'string') refusals.push(plain(given));
    if (given === null || typeof given === 'string') continue;
    const plan = planHost(given, { ...facts, ...addressFacts(context, host), report });
    for (const { path, text } of plan.refusals)
      refusals.push({
        text,
        path: request.file && path ? pathIn(request.file, host, ...path) : [],
      });
    // No other host would notice, and the operator may come from another subnet.
    if (request.file && plan.losesGateway !== null && !declinesGateway(request.file, host)) {
      const text = `${host} would lose its default gateway; if that is meant, give one of its interfaces \`gateways: []\``;
      refusals.push({ text, path: pathIn(request.file, host, plan.losesGateway) });
    }
    if (plan.changes.length === 0) continue;
    if (report.problem !== null)
      refusals.push(plain(`${host} cannot change its network: ${report.problem}`));
    plans.set(host, plan);
  }
  if (!isMeant && refusals.length === 0)
    refusals.push(plain(`no host has a bridge ${request.vlans?.bridge}`));
  const addresses = knownAddresses(reports, plans);
  refusals.push(...duplicates(addresses, plans, request));
  if (refusals.length === 0)
    refusals.push(...(await absenceRefusals(context, plans, request)).map(plain));
  const turns = [...plans].map(([host, { wanted, checksum, isHarmless }]) => {
    return {
      host,
      installation: context.installationOf(host),
      wanted,
      planned: checksum,
      isEmptied: !isHarmless,
    };
  });
  const shown = [...plans].map(([name, { changes, isHarmless, warnings }]) => {
    const vms = context.ha.hosts().find(({ host }) => host === name)?.running.length ?? 0;
    return { name, changes, isEmptied: !isHarmless, vms, warnings };
  });
  const id = checksumOf(turns.map(({ host, planned }) => `${host} ${planned}`).sort()).toString(16);
  return { plan: { id, hosts: shown, refusals }, turns, addresses };
}

/** Rejects a request that is invalid whatever the hosts have. */
async function hostsOf(context: NetworkContext, request: NetworkRequest): Promise<HostId[]> {
  const { file, vlans } = request;
  if ((file === undefined) === (vlans === undefined))
    throw new HoldfastError('bad-request', 'Give either file or vlans');
  for (const key of ['add', 'remove'] as const) {
    const bad = vlans?.[key]?.find((range) => vlanBounds(String(range)) === null);
    const expected = `expected a VLAN from ${vlanLimits.first} to ${vlanLimits.last}, or a range of them`;
    if (bad !== undefined) throw refused(`vlans.${key}`, `${expected}, found ${bad}`);
  }
  const hosts = turnsOf(context, request);
  if (file === undefined) return hosts;
  const [problem] = await inSlices(context.clock, fileProblems(file));
  if (problem !== undefined) {
    const path = ['file', ...problem.path];
    const details = { kind: 'invalid-field', path, problem: problem.text } as const;
    throw new HoldfastError('bad-request', `${path.join('.')}: ${problem.text}`, { details });
  }
  const listed = hosts.filter((host) => Object.hasOwn(file.hosts, host));
  const unlisted = hosts.find((host) => !listed.includes(host));
  if (request.hosts !== undefined && unlisted !== undefined)
    throw refused('hosts', `the file does not list ${unlisted}`);
  return listed;
}

function strangers(context: NetworkContext, { file }: NetworkRequest): FileProblem[] {
  return Object.keys(file?.hosts ?? {})
    .filter((host) => context.installationOf(host) === null)
    .map((host) => ({ path: ['hosts', host], text: `there is no host ${host}` }));
}

/** Null if the request does not concern the host, and a text if it cannot be met there. */
function layoutFor(
  host: HostId,
  report: NetworkReport,
  request: NetworkRequest,
  used: readonly UsedNetwork[],
): HostLayout | string | null {
  if (request.file !== undefined) return layoutIn(request.file, host);
  const { bridge: name = '', add = [], remove = [] } = request.vlans ?? {};
  const manager = report.links.find((it) => it.name === name && it.type === 'bridge')?.managedBy;
  const bridge = Object.hasOwn(report.kept, name) ? report.kept[name] : undefined;
  if (bridge?.type !== 'bridge')
    return manager
      ? `${name} of ${host} ${managerText(manager)}; take it over with a network file first`
      : null;
  if (add.length === 0 && bridge.vlans === undefined) return report.kept;
  if (bridge.vlans === undefined && used.some((it) => it.bridge === name))
    return `${name} of ${host} filters no VLANs, and filtering would cut off guests that tag their own frames; if none does, give it \`vlans\` in a network file`;
  const vlans = vlanRanges([...(bridge.vlans ?? []), ...add.map(String)], remove.map(String));
  const layout = { ...report.kept, [name]: { ...bridge, vlans } };
  const [problem] = layoutProblems(layout);
  return problem === undefined ? layout : `${problem.path[0]} of ${host} ${problem.text}`;
}

function knownAddresses(reports: Reports, plans: ReadonlyMap<HostId, HostPlan>): KnownAddress[] {
  return [...reports].flatMap(([host, report]) => {
    if (typeof report === 'string') return [];
    const mtusIn = (layout: HostLayout): Map<string, number> =>
      new Map(addressesIn(layout).map(({ ip, on }) => [ip, mtuOf(layout, on)]));
    const { wanted = report.kept, takeover } = plans.get(host) ?? {};
    const left = Object.entries(report.found).filter(
      ([name]) => !(name in (takeover?.found ?? {})),
    );
    const before = mtusIn({ ...report.found, ...report.kept });
    const after = mtusIn({ ...Object.fromEntries(left), ...wanted });
    return [...new Set([...before.keys(), ...after.keys()])].map((ip) => {
      return { host, ip, mtuBefore: before.get(ip) ?? null, mtuAfter: after.get(ip) ?? null };
    });
  });
}

/** Hosts take turns, so an address cannot move from one to another in one change either. */
function duplicates(
  addresses: readonly KnownAddress[],
  plans: ReadonlyMap<HostId, HostPlan>,
  { file }: NetworkRequest,
): FileProblem[] {
  const owners = new Map(
    addresses.flatMap(({ ip, host, mtuBefore }) => (mtuBefore === null ? [] : [[ip, host]])),
  );
  return addresses.flatMap(({ host, ip, mtuBefore }) => {
    if (mtuBefore !== null || !owners.has(ip) || isLinkLocal(ip)) return [];
    const on =
      addressesIn(plans.get(host as HostId)?.wanted ?? {}).find((it) => it.ip === ip)?.on ?? '';
    const path = file === undefined ? [] : pathIn(file, host, on, 'addresses');
    return { path, text: `${host} cannot get ${ip} while ${owners.get(ip)} has it` };
  });
}

/** Whether the order is to repair the network of one host that is cut off, and so cannot give up its guests. */
export function isRepair(
  context: HostContext,
  hosts: readonly string[],
  allowDowntime: boolean,
): boolean {
  const { self, peers } = context;
  const [host] = hosts;
  if (!allowDowntime || host === undefined || hosts.length > 1) return false;
  if (host !== self) return faultOf(context, host) !== null;
  return peers.some((peer) => peer.connected().every((other) => other === self));
}

async function absenceRefusals(
  context: NetworkContext,
  plans: ReadonlyMap<HostId, HostPlan>,
  { allowDowntime = false }: NetworkRequest,
): Promise<string[]> {
  if (isRepair(context, [...plans.keys()], allowDowntime)) return [];
  const emptied = [...plans].flatMap(([host, { isHarmless }]) => (isHarmless ? [] : host));
  const faults = (emptied.length === 0 ? [] : [...plans.keys()]).flatMap(
    (host) => faultOf(context, host) ?? [],
  );
  const causes = faults.length > 0 ? faults : await maintenanceRefusals(context, emptied);
  if (causes.length > 0) return causes;
  const refusals: string[] = [];
  for (const host of emptied) {
    const absence = await planAbsence(context, host, allowDowntime);
    refusals.push(...absence.refusals);
    const tied = absence.plan.restarts?.map(({ name }) => name) ?? [];
    if (tied.length > 0 && !allowDowntime)
      refusals.push(
        `${namesText(tied)} cannot leave ${host} without a restart (--allow-downtime accepts that)`,
      );
  }
  return refusals;
}
