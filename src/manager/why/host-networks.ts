// Who is in contact with a host on each network, and what follows from that: it is down, isolated or partitioned.

import type { HostId } from '../../model/ids.ts';
import { roughDuration } from '../../model/text/rough-duration.ts';
import type { Contacts } from '../../schema/monitoring/why.ts';
import { byHand, finding, inspectHosts, named, run } from './finding.ts';
import type { Condition, HostFacts } from './host-facts.ts';

type Network = 'ha' | 'storage';

/** A host that is up counts by its own report, or else by that of the subject. */
export function contactsOf({ survey, host, report }: HostFacts, network: Network): Contacts {
  const up = new Set(survey.all.flatMap(({ ha, storage }) => [...ha, ...storage]));
  const others = [...up].filter((other) => other !== host.name).sort();
  const sees = (other: HostId): boolean | undefined =>
    survey.all.find(({ by }) => by === other)?.[network].includes(host.name) ??
    report?.[network].includes(other);
  return {
    seenBy: others.filter((other) => sees(other) === true),
    notSeenBy: others.filter((other) => sees(other) === false),
  };
}

/** The condition of a host that no other host sees on either network; null if one does, or it has no peers. */
export function absence(facts: HostFacts): Condition | null {
  const { host, survey, report, silentForMs, at, timings } = facts;
  const lockedVms = facts.lockedVms.map((vm) => vm.name);
  const { name } = host;
  const isSeen = (network: Network) => contactsOf(facts, network).seenBy.length > 0;
  if (isSeen('ha') || isSeen('storage') || survey.members.length === 1) return null;
  const nothing = { vms: 'no', data: 'no' } as const;
  if (report !== null) {
    const text = `${name} is network isolated: it reaches no other host on either network`;
    const isolated = finding('isolated', text, {
      next: 'Guests whose voters it cannot reach are paused. If the other hosts are up, they restart its protected VMs.',
      hosts: survey.members.filter((other) => other !== name),
      actions: [byHand('Check its cables and switch ports, and whether the other hosts are up')],
    });
    return { finding: isolated, vms: 'limited', data: 'limited' };
  }
  const common = { since: silentForMs === null ? null : at - silentForMs, hosts: [name] };
  const up = new Set(survey.all.flatMap(({ ha, storage }) => [...ha, ...storage]));
  if (2 * up.size <= survey.members.length) {
    const text = `${name} is unreachable from ${named([...up].sort())}: it is down, or in another partition`;
    const unreachable = finding('unreachable', text, {
      ...common,
      details: [`Only ${up.size} of ${survey.members.length} hosts are in contact here.`],
      next: 'Each partition runs the VMs whose objects it can reach.',
      actions: [
        run(`Ask on ${name}, or on a host that is missing here`, 'GET /v1/hosts/:host/why', {
          host: name,
        }),
        byHand(`Check the power of ${name}, and the networks of ${survey.own.by}`),
      ],
    });
    return { finding: unreachable, ...nothing };
  }
  const delay =
    facts.maintenance === null ? `${roughDuration(timings.repairDelayMs)} of` : 'a long';
  const down = finding('down', `${name} is down: no host reaches it on either network`, {
    ...common,
    details: lockedVms.length === 0 ? [] : [`Not restarted elsewhere: ${named(lockedVms)}.`],
    next: `Its protected VMs are restarted where possible. After ${delay} absence, its replicas are rebuilt on other hosts, if there are enough.`,
    vms: lockedVms,
    subjects: facts.lockedVms,
    actions: [
      byHand('Check its power, its networks and its daemon'),
      ...lockedVms
        .slice(0, 3)
        .map((vm) => run(`See what holds up ${vm}`, 'GET /v1/vms/:vm/why', { vm })),
      run('If it is lost permanently, remove it', 'DELETE /v1/hosts/:host', { host: name }),
    ],
  });
  return { finding: down, ...nothing };
}

/** A gap counts against the host only if it is not on the larger side. */
export function partitions(facts: HostFacts): Condition[] {
  const { name } = facts.host;
  return (['storage', 'ha'] as const).flatMap((network): Condition[] => {
    const { seenBy, notSeenBy: hosts } = contactsOf(facts, network);
    if (hosts.length === 0) return [];
    const which = network === 'ha' ? 'HA' : 'storage';
    if (seenBy.length + 1 > hosts.length) {
      const text = `${name} is not seen by ${named(hosts)} on the ${which} network`;
      const details = [`It is in the larger partition, with ${named(seenBy)}.`];
      const actions = inspectHosts(hosts);
      return [{ finding: finding('peer-partitioned', text, { details, hosts, actions }) }];
    }
    const text = `${name} is partitioned from ${named(hosts)} on the ${which} network`;
    const actions = [byHand(`Repair the ${which} network between ${name} and ${named(hosts)}`)];
    if (network === 'storage') {
      const next =
        'It runs only VMs whose objects it reaches. Its other guests are paused, and HA restarts them elsewhere if they are protected.';
      const cut = finding('storage-partition', text, { next, hosts, actions });
      return [{ finding: cut, vms: 'limited', data: 'limited' }];
    }
    const next =
      'Its guests keep running. Its partition has its own master, and no VM migrates across the gap.';
    const since = partitionedSince(facts, hosts);
    return [
      { finding: finding('ha-partition', text, { next, hosts, actions, since }), vms: 'limited' },
    ];
  });
}

function partitionedSince(facts: HostFacts, others: readonly HostId[]): number | null {
  const { survey, silentForMs, at } = facts;
  return others.includes(survey.own.by) && silentForMs !== null ? at - silentForMs : null;
}
