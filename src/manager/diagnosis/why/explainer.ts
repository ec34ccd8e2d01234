// Answers `vm why` and `host why` on this host: asks the other hosts what they see, collects the facts, and hands them to
// the pure functions. A host that sees more of a VM explains it instead, so the answer is the same on both sides of a gap
// in one network.

import { HoldfastError, isError } from '../../../model/errors.ts';
import { partitionsOf } from '../../../model/ha/partitions.ts';
import type { HostId, VmId } from '../../../model/ids.ts';
import { joined } from '../../../model/primitives/mutex.ts';
import { inSlices } from '../../../ports/slices.ts';
import type {
  ClusterNetworksReply,
  HostExplanationReply,
  VmExplanationReply,
} from '../../../schema/monitoring/why.ts';
import { byName } from '../../name-order.ts';
import type { ManagerContext } from '../../shared-context.ts';
import type { ClusterHealth } from '../health/health.ts';
import { warningsOfHost } from '../status.ts';
import { removedWarning } from '../warnings/hosts.ts';
import { explainHost } from './explain-host.ts';
import { explainVm } from './explain-vm.ts';
import type { Observation } from './messages.ts';
import { type Survey, Surveyor, viewpointOf } from './survey.ts';
import { vmFacts } from './vm-facts.ts';

/** Longer than a survey and a query of the lock together. */
const explainTimeoutMs = 6000;

/** A removed host would blame the network for all that it no longer sees. */
function assertMember({ runner, self }: ManagerContext): void {
  if (!runner.hasLeft) return;
  const { text, fix } = removedWarning(self);
  throw new HoldfastError('conflict', text, { hint: fix });
}

export function createExplainer(context: ManagerContext, health: Pick<ClusterHealth, 'hosts'>) {
  const { views, ha, storage, settings, clock, timings } = context;
  const surveyor = new Surveyor(context);
  const { survivals } = context;

  async function explainHere(vm: VmId): Promise<VmExplanationReply> {
    const survey = await surveyor.survey({ vm });
    return explainVm(await vmFacts(context, views.find(vm), survey, survivals));
  }

  for (const peer of surveyor.peers) peer.serve('why.explainVm', ({ vm }) => explainHere(vm));

  /** Another host may know a VM that this one does not. */
  function idOrName(nameOrId: string): string {
    try {
      return views.find(nameOrId).vm;
    } catch (error) {
      if (isError(error, 'unknown-vm')) return nameOrId;
      throw error;
    }
  }

  async function vm(nameOrId: string): Promise<VmExplanationReply> {
    assertMember(context);
    const subject = idOrName(nameOrId);
    const survey = await surveyor.survey({ vm: subject });
    const { own } = survey;
    const insight = (observation: Observation) => observation.vm?.insight ?? -1;
    const best = survey.all.reduce((a, b) => (insight(b) > insight(a) ? b : a));
    const here = viewpointOf(survey);
    if (best !== own && best.vm !== null) {
      const theirs = await surveyor
        .peerFor(best.by, own)
        .ask(best.by, 'why.explainVm', { vm: best.vm.id }, explainTimeoutMs)
        .catch(() => null);
      if (theirs !== null && here.limitation === null) return theirs;
      if (theirs !== null) {
        const limitation = `${here.limitation} This answer is from ${best.by}, which sees more of the VM.`;
        return { ...theirs, view: { ...theirs.view, limitation } };
      }
    }
    if (own.vm === null && here.limitation !== null) {
      const hint = `${here.limitation} The VM may exist in another part.`;
      throw new HoldfastError('unknown-vm', `${own.by} knows no VM ${nameOrId}`, { hint });
    }
    return explainVm(await vmFacts(context, views.find(subject), survey, survivals));
  }

  function member(name: string) {
    const found = context.hosts().find((host) => host.name === name);
    if (found !== undefined) return found;
    throw new HoldfastError('unknown-host', `The cluster has no host ${name}`);
  }

  async function host(wanted: string): Promise<HostExplanationReply> {
    if (wanted !== context.self) assertMember(context);
    const { name } = member(wanted);
    const survey = await surveyor.survey({ host: name });
    const report = survey.all.find(({ by }) => by === name) ?? null;
    const absent = report === null ? (await health.hosts()).find((it) => it.name === name) : null;
    const seen = member(name);
    // A maintenance is a setting, which may reach this host before the subject.
    const host = report?.self ? { ...report.self, maintenance: seen.maintenance } : seen;
    const warnings = await inSlices(clock, warningsOfHost(context, host));
    return explainHost({
      at: clock.wallTime(),
      survey,
      timings,
      report,
      host,
      hosts: context.hosts(),
      lostLinks: ha.lostLinks(),
      faults: storage.hosts().find((it) => it.host === name && it.reachable)?.faults ?? {},
      isWitness: context.isWitness(name),
      silentForMs: ha.hosts().find((it) => it.host === name)?.silentForMs ?? null,
      maintenance: settings.get('maintenance', name),
      shutdown: settings.get('shutdown'),
      outage: absent?.outage ?? null,
      warnings,
    });
  }

  // Every open page of the web UI asks, so callers share the survey that is under way.
  const networks = joined(() =>
    surveyor
      .survey({ host: context.peer.self })
      .then((survey) => networksOf(survey, context.isWitness)),
  );

  return { vm, host, networks };
}

/** The partitions of both networks, as a survey shows them. */
function networksOf(survey: Survey, isWitness: (host: HostId) => boolean): ClusterNetworksReply {
  const members = survey.members.map((name) => ({ name })).sort(byName);
  const names = members.map(({ name }) => name);
  const of = (network: 'ha' | 'storage') =>
    partitionsOf(
      names,
      survey.all.map((report) => ({ by: report.by, reaches: report[network] })),
    );
  return {
    hosts: names.map((name) => {
      const report = survey.all.find(({ by }) => by === name);
      const master = report?.master ?? null;
      return { name, isWitness: isWitness(name), hasAnswered: report !== undefined, master };
    }),
    ha: of('ha'),
    storage: of('storage'),
    view: viewpointOf(survey),
  };
}
