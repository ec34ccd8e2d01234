// Where each host serves HTTPS. That follows from its address in the HA network and the cluster's port, unless its
// configuration says otherwise. Only then does a host publish its URL, as a cluster setting.

import { formatAddress } from '../model/address.ts';
import { hostUrlOf, urlAt } from '../model/host.ts';
import type { ClusterSettings } from '../model/settings/settings.ts';
import type { Members } from '../platform/net/members.ts';
import type { HostConfig } from './config.ts';
import { isWildcard } from './own-entry.ts';

/** Null if the configuration leaves it at the default. */
export function configuredUrl({ api, ha }: Pick<HostConfig, 'api' | 'ha'>): string | null {
  if (api.url !== undefined) return api.url;
  if (api.listen === undefined) return null;
  const address = formatAddress(api.listen);
  return urlAt(isWildcard(address) ? ha.address : address, api.listen.port);
}

export function hostUrls(
  members: Pick<Members, 'list'>,
  settings: ClusterSettings,
  port: number,
): { name: string; url: string }[] {
  return members.list().map((one) => ({ name: one.name, url: hostUrlOf(one, settings, port) }));
}

export async function publishUrl(config: HostConfig, settings: ClusterSettings): Promise<void> {
  const url = configuredUrl(config);
  if (url === (settings.get('hostUrl', config.name)?.url ?? null)) return;
  await settings.set('hostUrl', url === null ? null : { url }, config.name);
}
