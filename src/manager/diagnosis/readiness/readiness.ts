// Whether the cluster is ready for the next failure: sums up what the loss of each host and device would cost the VMs.

import { append } from '../../../model/primitives/multimap.ts';
import { type Exposure, type FailureCost, failureCosts } from '../../../model/redundancy.ts';
import { counted } from '../../../model/text/counted.ts';
import { namesText } from '../../../model/text/names-text.ts';
import { hardDisks, isObjectDisk } from '../../../model/vm/vm.ts';
import { filterOf, forEachOf, type Work } from '../../../ports/slices.ts';
import type { Tolerance } from '../../../schema/cluster/capacity.ts';
import type { Readiness } from '../../../schema/cluster/readiness.ts';
import type { VmOutlook } from '../../../storage/api/inventory.ts';
import type { VmInfo } from '../../services/vm/info.ts';
import type { ManagerContext } from '../../shared-context.ts';
import { remediesOf, secondsLeftOf } from './remedies.ts';
import { siteReadinessOf } from './site-readiness.ts';

type Risk = Readiness['risks'][number];

/** The status is polled often, and a cluster may have more than a thousand devices. */
const maxRisks = 100;
const maxNames = { listed: 20, inText: 3 };

export interface ReadinessOptions {
  /** Absent: whether other hosts could run the VMs is not judged. */
  readonly tolerance?: Tolerance | undefined;
  /** The members of projects see no devices, and nothing else that is not their VMs'. */
  readonly hidesDevices?: boolean;
}

interface Hit extends Exposure {
  readonly name: string;
  readonly isOff: boolean;
}

/** Why the failure of one host would leave protected VMs down; null if it would not, or if that is not known. */
export function failoverLimit(tolerance: Tolerance | undefined): string | null {
  if (tolerance === undefined || tolerance.isIdle === true) return null;
  return (tolerance.protectedHostFailures ?? tolerance.hostFailures) === 0 ? tolerance.limit : null;
}

/** For the status and the metrics. Undefined if it cannot be judged: a VM that was left out might be the one at risk. */
export function reportedReadiness(
  context: ManagerContext,
  vms: readonly VmInfo[],
  options: ReadinessOptions,
): Work<Readiness | undefined> {
  return context.containment.whole('the readiness', readinessOf(context, vms, options));
}

/** The result tells nothing about other VMs than `vms`. */
function* readinessOf(
  context: Pick<ManagerContext, 'storage' | 'isWitness' | 'caKeyHolders'>,
  vms: readonly Pick<VmInfo, 'id' | 'name' | 'power'>[],
  { tolerance, hidesDevices = false }: ReadinessOptions,
): Work<Readiness> {
  const outlookOf = context.storage.vmOutlooks();
  const counts = { lost: 0, unavailable: 0, stopped: 0, inaccessible: 0, unmirrored: 0 };
  const byRisk = new Map<string, Hit[]>();
  const exposed: VmOutlook[] = [];
  let accepted = 0;
  yield* forEachOf(vms, ({ id, name, power }) => {
    const outlook = outlookOf(id);
    if (outlook === null) return;
    const { exposures, allExposures, isAccessible, isUnmirrored } = outlook;
    if (!isAccessible) counts.inaccessible += 1;
    if (isUnmirrored) counts.unmirrored += 1;
    for (const one of allExposures)
      append(byRisk, `${one.host} ${one.store} ${one.cost}`, {
        ...one,
        name,
        isOff: power === 'off',
      });
    // No repair ends the risk that a policy accepts, so the counts that raise alerts leave it out.
    const worst = failureCosts.find((cost) => exposures.some((one) => one.cost === cost));
    if (worst === undefined) return void (accepted += Math.min(allExposures.length, 1));
    counts[worst] += 1;
    exposed.push(outlook);
  });
  const risks = yield* risksOf(context, [...byRisk.values()], hidesDevices);
  const remedies = remediesOf(exposed);
  const lacksRoom = failoverLimit(tolerance) !== null;
  const isReady = byRisk.size === 0 && counts.inaccessible === 0 && !lacksRoom;
  const reasons = [
    ...(counts.inaccessible > 0 ? [`${vmsAre(counts.inaccessible)} inaccessible already`] : []),
    ...(exposed.length === 0 && lacksRoom ? ['protected VMs would stay down'] : []),
    ...(accepted > 0 ? [`${vmsAre(accepted)} not mirrored`] : []),
    ...remedies.map(({ text }) => text),
  ];
  const ofSites = context.storage.siteOutlook();
  const whole = hidesDevices ? {} : { cluster: { caKeyHolders: context.caKeyHolders() ?? [] } };
  const isOutside = ({ id }: Pick<VmInfo, 'id'>): boolean =>
    !hardDisks(context.storage.vm(id)?.spec.disks ?? []).every(isObjectDisk);
  const outsideStore = (yield* filterOf(ofSites ? vms : [], isOutside)).length;
  const scope = { vms, counts, outsideStore, ...whole };
  const sites = ofSites && (yield* siteReadinessOf(ofSites, scope));
  return {
    isReady,
    text: isReady
      ? 'ready for the next failure'
      : ['not ready for the next failure', ...reasons].join('; '),
    secondsLeft: isReady ? 0 : counts.inaccessible + accepted > 0 ? null : secondsLeftOf(remedies),
    vms: counts,
    risks: risks.slice(0, maxRisks),
    moreRisks: Math.max(0, risks.length - maxRisks),
    remedies,
    ...(sites && { sites }),
  };
}

const vmsAre = (count: number): string => `${counted(count, 'VM')} ${count === 1 ? 'is' : 'are'}`;

/** The worst first; of the same cost, hosts come before devices, and more VMs before fewer. */
function* risksOf(
  { storage, isWitness }: Pick<ManagerContext, 'storage' | 'isWitness'>,
  groups: readonly (readonly Hit[])[],
  hidesDevices: boolean,
): Work<Risk[]> {
  if (groups.length === 0) return [];
  const devices = new Map(storage.hosts().map((one) => [one.host, one.devices]));
  const risks: Risk[] = [];
  yield* forEachOf(groups, (hits) => {
    const [{ host, store, cost }] = hits as [Hit];
    const ofHost = devices.getOrInsertComputed(host, () => []);
    // The loss of a host's only device costs what the loss of the host does.
    if (store !== null && (hidesDevices || ofHost.length < 2)) return;
    const device = store === null ? null : (ofHost.find((it) => it.store === store)?.name ?? store);
    const kind = device !== null ? 'device' : isWitness(host) ? 'witness' : 'host';
    const what = { device: `device ${device} of ${host}`, witness: `the witness ${host}`, host };
    const names = hits.map(({ name }) => name).sort();
    const awaited = [...new Set(hits.flatMap((one) => one.awaited))].sort();
    const mayNeedRecovery = hits.some((one) => one.mayNeedRecovery);
    // A host whose main device has died still renews leases, so a guest runs on until a record has to change.
    const verb = kind === 'device' && cost === 'stopped' ? 'could' : 'would';
    risks.push({
      kind,
      host,
      device,
      cost,
      vms: names.length,
      off: hits.filter(({ isOff }) => isOff).length,
      names: names.slice(0, maxNames.listed),
      awaited,
      text: `losing ${what[kind]} ${verb} ${costText(cost, names, awaited, mayNeedRecovery)}`,
    });
  });
  return risks.sort(
    (a, b) =>
      failureCosts.indexOf(a.cost) - failureCosts.indexOf(b.cost) ||
      Number(a.kind === 'device') - Number(b.kind === 'device') ||
      b.vms - a.vms ||
      (a.text < b.text ? -1 : 1),
  );
}

function costText(
  cost: FailureCost,
  names: readonly string[],
  awaited: readonly string[],
  mayNeedRecovery: boolean,
): string {
  const vms = names.length === 1 ? `VM ${names[0]}` : counted(names.length, 'VM');
  const list = names.length === 1 ? '' : `: ${namesText(names, maxNames.inText)}`;
  if (cost === 'lost') return `lose data of ${vms}${list}`;
  if (cost === 'stopped') return `stop ${vms}${list}`;
  const back = `${namesText(awaited, maxNames.inText)} ${awaited.length === 1 ? 'is' : 'are'} back`;
  const until = awaited.length === 0 ? '' : ` until ${back}`;
  const doubt = mayNeedRecovery ? ', and may take a `vm recover`' : '';
  return `put data of ${vms} out of reach${until}${doubt}${list}`;
}
