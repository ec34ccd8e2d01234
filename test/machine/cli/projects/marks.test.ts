// The API authorises a request by the marks in its schemas. So each text field that members or operators can send has a
// mark, or is listed here as plain: it names nothing that belongs to a project or reaches a host.

import { Type } from 'typebox';
import { expect, it } from 'vitest';
import { type Route, routeList } from '../../../../src/api/routes/route-list.ts';
import { closed, Name, optional } from '../../../../src/schema/common.ts';

const cloudInit = 'cloudInit.sshKeys cloudInit.userData cloudInit.unattend cloudInit.ip.*';
const addresses = 'cloudInit.ip.*.address cloudInit.ip.*.gateway cloudInit.ip.*.dns';
const staticIp = (key: string) => `${key}.* ${key}.*.address ${key}.*.gateway ${key}.*.dns`;
const rule = (key: string) => `${key}.ports ${key}.addresses ${key}.comment`;
const security = (key: string) => `${key}.addresses ${key}.floating ${key}.firewall.groups`;
const cards = (key: string) =>
  `${key}.label ${key}.guestName ${key}.mac ${key}.vlans ${key}.forwards.hostAddress ${security(key)}`;
const settings = `${cloudInit} ${addresses} cpuModel cpuFlags machineType timeZone uuid tags description checks
  affinity.hosts affinity.sites affinity.ranks.* pci usb shareClients`;
const definition = `${settings} ${cards('nics')} disks.label disks.serial baseCpuFlags hosts objectHosts.*
  cloudInit.instanceId cloudInit.removedKeys`;

const change = `${settings} ${cards('nics.*')} ${cards('addNics')} nics.* disks.* disks.*.label disks.*.serial
  nicSecurity.* ${security('nicSecurity.*')} addTags removeTags addChecks removeChecks addCpuFlags removeCpuFlags addShareClients removeShareClients addPci removePci addUsb removeUsb cloudInit.addSshKeys cloudInit.removeSshKeys`;

/** These are plain in every path and query. */
const plainEverywhere = ':disk :snapshot :host :device ?limit ?cursor ?fingerprint';

/** `:` is a parameter of the path, `?` one of the query, and `*` any key. */
const plain: Readonly<Record<string, string>> = {
  'POST /v1/vms': definition,
  'POST /v1/imports': `${definition} source.id source.location source.digest source.notes
    source.traits.family source.traits.instance source.traits.disks source.traits.names source.traits.options.*`,
  'POST /v1/imports/:vm/finish': '?epoch ?copied',
  'PUT /v1/imports/:vm/progress': '?epoch progress',
  'DELETE /v1/imports/:vm': '?epoch',
  'POST /v1/import-trials': `${definition} ${staticIp('trial.staticIp')}`,
  'POST /v1/vms/:vm/convert': staticIp('staticIp'),
  'POST /v1/plans': `imports firewallGroups.name ${rule('firewallGroups.rules')} ${definition.replace(/\S+/g, 'vms.$&')}`,
  'PATCH /v1/vms/:vm': change,
  'POST /v1/vms/:vm/check': `${change.replace(/\S+/g, 'change.$&')} ${definition.replace(/\S+/g, 'replacement.$&')}
    addDisks.label addDisks.serial disks.disk removeDisks`,
  'POST /v1/vms/:vm/clone': `${cloudInit} ${addresses} snapshot tags description addresses.*`,
  'POST /v1/backups/:backup/restore': 'addresses.* pools.*',
  'POST /v1/vms/:vm/required': 'disk',
  'POST /v1/vms/:vm/start': 'on',
  'POST /v1/vms/:vm/resume': 'on',
  'POST /v1/vms/:vm/snapshots': 'name description',
  'POST /v1/vms/:vm/snapshots/:snapshot/revert': 'fingerprint',
  'POST /v1/vms/:vm/restore': 'fingerprint',
  'POST /v1/vms/:vm/disks': 'label serial copyOf.disk copyOf.snapshot',
  'POST /v1/vms/:vm/disks/:disk/accept': 'host',
  'POST /v1/vms/:vm/disk-imports': 'label serial',
  'PUT /v1/imports/:vm/disks/:disk': '?offset',
  'GET /v1/vms/:vm/logs': '?lines ?host',
  'GET /v1/vms/:vm/stats': '?after',
  'GET /v1/vms/:vm/check': '?of',
  'GET /v1/vms/:vm/console/websocket': '?lines',
  'POST /v1/vms/:vm/console/input': 'data',
  'POST /v1/vms/:vm/agent/exec': 'program args input',
  'POST /v1/vms/:vm/agent/set-password': 'user password',
  'PUT /v1/vms/:vm/backup-schedules/:schedule': 'calendar verify',
  'POST /v1/vms/:vm/backups': 'note',
  'PUT /v1/backups/:backup/note': 'note',
  'GET /v1/backups/:backup/files': '?path ?after',
  'GET /v1/backups/:backup/files/content': '?path',
  'GET /v1/vms/:vm/ova': '?snapshot',
  'POST /v1/shares': `${cards('nic')} ip.address ip.gateway ip.dns clients sshKeys userData`,
  'PATCH /v1/shares/:vm': 'clients addClients removeClients',
  'POST /v1/private-networks': 'name',
  'POST /v1/firewall-groups': `name ${rule('rules')}`,
  'PATCH /v1/firewall-groups/:group': `name ${rule('rules')} ${rule('addRule.rule')}`,
  'POST /v1/vms/:vm/firewall-orphans/:orphan/adopt': ':orphan group',
  // Each VM's request is checked by its own route.
  'POST /v1/batches': 'select options.*',
  // It only rewrites the text that it gets.
  'POST /v1/conversions': 'definition name vm networks.* devices.* disks.*',

  // These select from a reply that is filtered.
  'GET /v1/vms': '?project ?search ?select ?tags',
  'GET /v1/backups': '?cluster',
  'GET /v1/tasks': '?failedSince ?kind',
  'GET /v1/history': '?since ?until ?host ?user ?type',
  'GET /v1/history/stream': '?host ?user ?type',
  'GET /v1/availability': '?since ?until',

  // The manager holds these to the caller's own account.
  'PUT /v1/session/password': 'currentPassword password',
  'POST /v1/session/second-factor/remove': 'password code',
  'POST /v1/tokens': 'name user project',
  'DELETE /v1/tokens/:id': ':id',
  'POST /v1/login-links': 'user',

  // These are closed to members, so it only matters that they reach no host.
  'POST /v1/vms/:vm/migrate': 'to',
  'POST /v1/cluster/balance/moves': 'to',
  'POST /v1/image-imports': 'name source checksum',
  'PUT /v1/metadata': 'changes.service changes.key changes.value changes.expected',
};

interface Schema {
  readonly mark?: string;
  readonly type?: string;
  readonly enum?: unknown;
  readonly const?: unknown;
  readonly anyOf?: readonly Schema[];
  readonly items?: Schema;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly patternProperties?: Readonly<Record<string, Schema>>;
  readonly additionalProperties?: unknown;
}

/** A schema of a kind that the server does not search for marks counts as text without one. */
function unmarkedIn(schema: Schema, path: string): string[] {
  const { type = '', anyOf, items, properties, patternProperties } = schema;
  const at = (key: string) => path.replace(/[^:?]$/, '$&.') + key;
  if (anyOf) return anyOf.flatMap((branch) => unmarkedIn(branch, path));
  if (items) return unmarkedIn(items, path);
  if (patternProperties)
    return [
      at('*'),
      ...Object.values(patternProperties).flatMap((one) => unmarkedIn(one, at('*'))),
    ];
  if (properties) {
    const isOpen = schema.additionalProperties !== false && path !== '?';
    const inner = Object.entries(properties).flatMap(([key, one]) => unmarkedIn(one, at(key)));
    return isOpen ? [at('*'), ...inner] : inner;
  }
  const isText = !['integer', 'number', 'boolean', 'null'].includes(type);
  const isFixed = schema.enum !== undefined || schema.const !== undefined;
  return !isText || isFixed || (type === 'string' && schema.mark) ? [] : [path];
}

function unmarkedOf({ url, params, query, body }: Route): string[] {
  const undeclared = (url.match(/:\w+/g) ?? []).filter((one) => !params?.properties[one.slice(1)]);
  const all = Object.entries({ ':': params, '?': query, '': body }).flatMap(([prefix, schema]) =>
    schema ? unmarkedIn(schema as Schema, prefix) : [],
  );
  return [...new Set([...undeclared, ...all])]
    .filter((field) => !plainEverywhere.split(' ').includes(field))
    .sort();
}

it('has a mark on each text field that is not known to be plain', () => {
  const found = routeList
    .filter(({ role, members, method }) => members || (role === 'operator' && method !== 'GET'))
    .map((route) => [route.key, unmarkedOf(route)] as const)
    .filter(([, fields]) => fields.length > 0);
  const listed = Object.entries(plain).map(([key, fields]) => [key, fields.split(/\s+/).sort()]);
  expect(Object.fromEntries(found)).toEqual(Object.fromEntries(listed));
});

it('finds a new field without a mark, wherever it is', () => {
  const route = routeList.find(({ key }) => key === 'POST /v1/vms/:vm/backups')!;
  const body = closed({
    mirror: optional(Name, ''),
    targets: Type.Array(Type.Union([Type.Null(), closed({ to: Name })])),
    anything: Type.Unknown(),
  });
  expect(unmarkedOf({ ...route, body })).toEqual(['anything', 'mirror', 'targets.to']);
});

it('has no mark on a route whose fields are not checked', () => {
  const open = routeList.filter(({ members }) => members === 'open');
  const marked = open.filter(({ params, query, body }) =>
    JSON.stringify([params, query, body]).includes('"mark":'),
  );
  expect(marked.map(({ key }) => key)).toEqual([]);
});
