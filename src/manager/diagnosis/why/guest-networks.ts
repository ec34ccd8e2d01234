// The finding about a VM whose host has a guest network that is cut off, or has lost its storage link.

import type { NetworkStay } from '../../../ha/migration-api.ts';
import { byHand, run } from '../../../model/facts/advice.ts';
import type { VmReason } from '../../../model/monitoring/explanation.ts';
import {
  faultRemedy,
  faultsOn,
  faultText,
  networksOf,
  sharedRemedy,
} from '../../../model/network/guest-networks.ts';
import { sentence } from '../../../model/text/sentence.ts';
import type { Advice, Finding } from '../../../schema/monitoring/why.ts';
import { finding, inspectHosts } from './finding.ts';
import type { VmFacts } from './vm-facts.ts';

const outlooks: Readonly<Record<NetworkStay['cause'], string>> = {
  'opted-out': 'It keeps running there.',
  everywhere: 'It keeps running there.',
  standstill: 'HA migrates it when that has ended.',
  delay: 'HA migrates it if the fault lasts for a few seconds.',
  flapping: 'HA migrates it if the fault lasts for a minute.',
  unsteady: 'HA migrates it within five minutes, if they keep working.',
  'no-target': 'It keeps running there until HA can migrate it.',
  refused: 'It keeps running there until HA can migrate it.',
  busy: 'It is migrated when that has ended.',
};

/** Empty unless a fault of its host concerns the VM. `clause` continues "it is running, but". */
export function networkRisks(facts: VmFacts): { clause: string; finding: Finding<VmReason> }[] {
  const { view, place, hosts, networkStay: stay, bound } = facts;
  const own = hosts.find(({ host }) => host === place?.host);
  if (own === undefined) return [];
  const { host } = own;
  const [fault] = faultsOn(own.offer, networksOf(view.activeSpec.nics));
  if (fault === undefined && own.link?.hasLostLink !== true) return [];
  const clause = fault ? faultText(fault, host) : `${host} has lost its storage link`;
  const repair = fault ? [byHand(faultRemedy(fault, host))] : inspectHosts([host]);
  const text = `${fault ? 'Its network is cut off' : 'Its storage traffic takes the HA network'}: ${clause}`;
  const to = facts.info.migration?.to;
  const leaves = to ? `It is being migrated to ${to}.` : 'HA migrates it to another host.';
  const found = finding<VmReason>(fault ? 'network-faulty' : 'storage-link-lost', text, {
    details: stay === null ? [] : [sentence(`It is not migrated: ${stay.text}`)],
    next: stay === null ? leaves : outlooks[stay.cause],
    hosts: [host],
    subjects: stay?.cause === 'refused' ? bound : [],
    actions:
      stay?.cause === 'everywhere' ? [byHand(sharedRemedy(fault))] : [...repair, ...waysOut(facts)],
  });
  return [{ clause, finding: found }];
}

function waysOut({ networkStay, ref }: VmFacts): Advice[] {
  const isHeldBack = ['opted-out', 'flapping', 'unsteady'].includes(networkStay?.cause ?? '');
  return isHeldBack ? [run('Move it now', 'POST /v1/vms/:vm/migrate', { vm: ref })] : [];
}
