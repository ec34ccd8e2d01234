// The HA rules that name hosts, sites, groups and other VMs.

import { advise, option } from '../../../../model/facts/action.ts';
import { withoutRemovedHosts } from '../../../../model/ha/affinity.ts';
import type { VmSpec } from '../../../../model/vm/vm.ts';
import type { HostContext } from '../../../context/host.ts';
import { refused } from '../../../refused.ts';
import type { VmRequest } from '../../../requests.ts';
import { keeps } from '../origins.ts';
import type { Part } from '../part.ts';
export const rulesPart: Part = {
  check(spec, { context, touches }) {
    const { separate, separateRequired, separateBy, affinity } = spec;
    if ((separateRequired === true || separateBy === 'site') && separate === undefined) {
      const hint = advise`Give it one with ${option('separate', '`--anti-affinity GROUP`')}, or with \`antiAffinity\` in its file.`;
      const key = separateRequired === true ? 'separateRequired' : 'separateBy';
      throw refused(key, 'the VM has no anti-affinity group', hint);
    }
    if (affinity?.hosts.length === 0 && affinity.sites === undefined)
      throw refused(
        'affinity.hosts',
        'expected at least one host, or else `sites`',
        'Name a host or site=SITE in `--affinity`.',
      );
    const stray = Object.keys(affinity?.ranks ?? {}).find(
      (host) => !affinity?.hosts.includes(host),
    );
    if (stray !== undefined)
      throw refused('affinity.ranks', `${stray} is not among the affinity's hosts`);
    const unknown = unknownHost(affinity, context);
    if (unknown !== undefined && touches('affinity')) {
      const text = `there is no host ${unknown}; the hosts are ${context.members().join(', ')}`;
      throw refused('affinity.hosts', text);
    }
    const site = unknownSite(affinity, context);
    if (site !== undefined && touches('affinity')) {
      const known = context.hostSites().withVmHosts();
      const others = known.length === 0 ? 'none has a site' : `they are in ${known.join(', ')}`;
      throw refused('affinity.sites', `no host that runs VMs is in site ${site}; ${others}`);
    }
    assertStartOrder(spec);
  },
  fit(whole, { context, origin, source, notes }) {
    const { affinity, ...request } = keeps(origin, 'groups') ? whole : withoutGroups(whole, notes);
    const [host, site] = [unknownHost(affinity, context), unknownSite(affinity, context)];
    const unknown = host === undefined ? site && `site ${site}` : `host ${host}`;
    // In another cluster, the remaining names would mean other hosts.
    const kept =
      affinity && !(unknown && source.saved) && withoutRemovedHosts(affinity, context.hostSites());
    if (kept) return { ...request, affinity: kept };
    if (unknown) notes.push(`It has no host affinity, because there is no ${unknown}`);
    return request;
  },
};

function unknownHost(affinity: VmSpec['affinity'], { members }: HostContext): string | undefined {
  return affinity?.hosts.find((host) => !members().some((member) => member === host));
}

function unknownSite(affinity: VmSpec['affinity'], { hostSites }: HostContext): string | undefined {
  return affinity?.sites?.find((site) => hostSites().hostsIn(site).length === 0);
}

export function assertStartOrder({ name, after }: Pick<VmSpec, 'name' | 'after'>): void {
  if (after?.includes(name)) throw refused('after', `${name} cannot start after itself`);
}

export function withoutGroups(request: VmRequest, notes: string[]): VmRequest {
  const { separate, separateRequired: _, separateBy: _by, together, ...rest } = request;
  if ((separate ?? together) === undefined) return request;
  notes.push("It is not in the original's anti-affinity and `together` groups");
  return rest;
}
