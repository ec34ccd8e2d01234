// `holdfast_host_site`: the site of one host.

import { HoldfastError } from '../../model/errors.ts';
import { closed, HostName, Name } from '../../schema/common.ts';
import { nullFor } from '../diagnostics.ts';
import { textAttribute } from '../schema/attributes.ts';
import type { Values } from '../schema/values.ts';
import { type Context, changedKeys, type Resource, requestCheck, type Work } from './resource.ts';

const route = 'PUT /v1/hosts/:host/site';

async function observe({ client }: Context, { id }: Values): Promise<Values | null> {
  const site = (await client.hosts()).find(({ name }) => name === id)?.site ?? null;
  return site === null ? null : { id, host: id, site };
}

async function put({ client, config, diagnostics, note }: Work): Promise<void> {
  const host = String(config['host']);
  const { warnings } = await client.call(route, { host, body: { site: String(config['site']) } });
  if (warnings) diagnostics.warn(`The site of ${host} breaks placement rules`, warnings.join('\n'));
  note({ id: host });
}

export const hostSiteResource: Resource = {
  type: 'holdfast_host_site',
  noun: 'site of a host',
  meaning:
    'The site of a host that has joined the cluster. Destroying it leaves the host in no site. A VM whose affinity names a new site must refer to `site`, so that it is created afterwards.',
  attributes: {
    id: textAttribute('reported', 'Name of the host.'),
    host: textAttribute('required', 'Name of the host.'),
    site: textAttribute('required', 'Name of the site, which may be new.'),
  },
  importSyntax: 'HOST',
  uniqueName: ({ host }) => (typeof host === 'string' ? host : undefined),
  problems: requestCheck(closed({ host: HostName, site: Name })),
  replacedBy: (prior, planned) => changedKeys(prior, planned, ['host']),
  async check(context, { config: { host } }) {
    const hosts = await context.client.hosts();
    if (typeof host === 'string' && hosts.every(({ name }) => name !== host))
      throw new HoldfastError('unknown-host', `There is no host ${host}`);
    return [];
  },
  observe,
  create: put,
  update: put,
  async remove({ client }, { id }) {
    await client
      .call(route, { host: String(id), body: { site: null } })
      .catch(nullFor('unknown-host'));
  },
};
