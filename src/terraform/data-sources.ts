// The data sources. Each is a list route of the API, with that route's filters and reply.

import type { ApiClient } from '../api/client/client.ts';
import type { RouteKey } from '../api/routes/table.ts';
import { type Attributes, adjusted, routeAttributes, textAttribute } from './schema/attributes.ts';
import type { Values } from './schema/values.ts';

export interface DataSource {
  readonly meaning: string;
  readonly route: Extract<RouteKey, `GET ${string}`>;
  readonly attributes: Attributes;
  read(client: ApiClient, config: Values): Promise<Values>;
}

type Changes = Parameters<typeof adjusted>[1];

function listOf(
  route: DataSource['route'],
  meaning: string,
  changes: Changes = {},
  inputs = adjusted(routeAttributes(route, 'query'), { limit: null, cursor: null }),
  key = route.slice(route.lastIndexOf('/') + 1).replace('-', '_'),
): DataSource {
  const item = { kind: 'object', attributes: reported(routeAttributes(route, 'reply')) } as const;
  const all: Attributes = {
    ...inputs,
    [key]: { shape: { kind: 'list', item }, use: 'reported', meaning },
  };
  return {
    meaning,
    route,
    attributes: adjusted(all, changes),
    async read(client, config) {
      // An empty list is no filter, but the route would refuse it.
      const filters = Object.entries(config).filter(([, value]) => String(value) !== '');
      const isInPath = ([name]: [string, unknown]): boolean => route.includes(`/:${name}/`);
      const input = {
        ...Object.fromEntries(filters.filter(isInPath)),
        query: Object.fromEntries(filters.filter((one) => !isInPath(one))),
      } as never;
      return { ...config, [key]: await client.call(route, input) };
    },
  };
}

/** Nothing inside of a reply is a block. */
function reported(attributes: Attributes): Attributes {
  const shapeOf = (shape: Attributes[string]['shape']): typeof shape => {
    if ('item' in shape) return { ...shape, item: shapeOf(shape.item) };
    return shape.kind === 'object' ? { ...shape, attributes: reported(shape.attributes) } : shape;
  };
  return Object.fromEntries(
    Object.entries(attributes).map(([key, one]) => [
      key,
      { ...one, shape: shapeOf(one.shape), use: 'reported' },
    ]),
  );
}

export const dataSources: Readonly<Record<string, DataSource>> = {
  holdfast_vms: listOf('GET /v1/vms', 'The VMs, with their present hosts and addresses.', {
    tags: {
      shape: { kind: 'list', item: { kind: 'string' } },
      meaning: 'Return only VMs that have all these tags.',
    },
    catchUp: null,
    // Only a whole attribute can be sensitive, and `spec` would hide the whole list.
    'vms.spec.cloudInit': null,
    'vms.spec.idempotency': null,
  }),
  holdfast_hosts: listOf('GET /v1/hosts', 'The hosts.', {
    load: null,
    repair: null,
    'hosts.load': null,
    'hosts.devices.repair': null,
    'hosts.system.uptimeMs': null,
    'hosts.system.daemonUptimeMs': null,
  }),
  holdfast_sites: listOf('GET /v1/sites', 'The sites, with their hosts.'),
  holdfast_host_interfaces: listOf(
    'GET /v1/network',
    'The hosts, each with its ports, bonds, bridges and VLAN interfaces.',
    {},
    {},
    'hosts',
  ),
  holdfast_images: listOf('GET /v1/images', 'The images of the library.'),
  holdfast_firewall_groups: listOf(
    'GET /v1/firewall-groups',
    'The firewall groups, with their rules and VMs.',
  ),
  holdfast_private_networks: listOf(
    'GET /v1/private-networks',
    'The private networks, with their bridges and VMs.',
  ),
  holdfast_device_pools: listOf(
    'GET /v1/device-pools',
    'The device pools, with their devices and VMs.',
    {},
    {},
  ),
  holdfast_passthrough_devices: listOf(
    'GET /v1/hosts/:host/passthrough-devices',
    'The PCI and USB devices of a host.',
    {},
    { host: textAttribute('required', 'The host, which must be reachable.') },
  ),
};
