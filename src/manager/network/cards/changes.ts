// What a change of the address filters and firewalls of a VM's cards needs, and what its author should know.

import { HoldfastError } from '../../../model/errors.ts';
import type { VmId } from '../../../model/ids.ts';
import { type JsonValue, sameJson } from '../../../model/json.ts';
import { blockedCardNotes } from '../../../model/network/blocked-cards.ts';
import { hasSecurity, securityOf } from '../../../model/network/card-security.ts';
import { isBridged } from '../../../model/vm/nic.ts';
import type { VmSpec } from '../../../model/vm/vm.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import type { VmChange } from '../../requests.ts';
import { addressValuesOf } from '../../services/identity/addresses.ts';
import type { VmContext } from '../../services/vm/context.ts';
import { follows, ownCopy, usedGroups } from '../firewall/group-copies.ts';

function securities({ nics = [] }: VmSpec): Map<string, JsonValue> {
  const secured = nics.filter(isBridged).filter(hasSecurity);
  return new Map(secured.map((nic) => [nic.name, securityOf(nic) as JsonValue]));
}

function gainsRules(before: VmSpec, after: VmSpec): boolean {
  const former = securities(before);
  return [...securities(after)].some(([name, now]) => !sameJson(now, former.get(name) ?? null));
}

export function hasOtherRules(before: VmSpec, after: VmSpec): boolean {
  return gainsRules(before, after) || gainsRules(after, before);
}

/** Otherwise the definition would promise what the running guest does not get. */
export function assertHostFilters({ views, ha }: VmContext, view: VmView, after: VmSpec): void {
  if (!gainsRules(view.spec, after)) return;
  const host = views.running(view)?.host;
  const offer = ha.hosts().find((one) => one.host === host)?.offer;
  if (offer === undefined || offer.hasPacketFilter === true) return;
  throw new HoldfastError(
    'conflict',
    `VM ${view.name} runs on ${host}, which has no packet filter`,
    {
      hint: `Migrate or stop the VM first, or run \`holdfast doctor\` on ${host} to see what it lacks.`,
    },
  );
}

const losses = [
  ['filter', 'no address filter any more, so its guest may send from any address'],
  ['firewall', 'no firewall any more, so all connections pass'],
] as const;

/** Sentences. */
export function cardWarnings(
  context: VmContext,
  { vm, spec: before }: VmView,
  after: VmSpec,
  change: VmChange,
): string[] {
  const lost = (after.nics ?? []).flatMap((now) => {
    const was = before.nics?.find(({ name }) => name === now.name) ?? {};
    return losses.flatMap(([key, text]) =>
      key in was && !(key in now) ? `${now.name} has ${text}` : [],
    );
  });
  const orphaned = usedGroups(after)
    .filter((id) => follows(id, before, context.settings) && !follows(id, after, context.settings))
    .map((id) => {
      const { name } = ownCopy(id, after);
      return `Firewall group ${name} belongs to project ${before.project}, so the VM keeps its rules as an orphaned group that no edit reaches. Make that a new group with \`holdfast firewall adopt ${name} ${after.name} --as NAME\``;
    });
  const isConcerned =
    (change.cloudInit?.ip ?? change.template) !== undefined || hasOtherRules(before, after);
  const blocked = isConcerned ? blockedCards(context, vm) : [];
  return [...lost, ...orphaned, ...blocked].map((text) => `${text}.`);
}

/** Sentences without a full stop, which advise only what the VM's project and the other VMs permit. */
export function blockedCards({ storage, settings, identities }: VmContext, vm: VmId): string[] {
  const spec = storage.vm(vm)?.spec;
  if (spec === undefined) return [];
  const project = settings.get('project', spec.project ?? '');
  return blockedCardNotes(spec, {
    ranges: project === null ? undefined : (project.addresses ?? []),
    isTaken(card, address) {
      const cards = (spec.nics ?? []).filter(({ name }) => name === card);
      const values = addressValuesOf({
        nics: cards.map((nic) => ({ ...nic, addresses: [address] })),
      });
      return !identities.isFree({ vm, name: spec.name, values });
    },
  });
}
