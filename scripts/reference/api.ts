// docs/reference/api.md and docs/reference/api/: the route table and its schemas, in a page for each subject.

import { dirname, relative } from 'node:path';
import { type Route, routeList } from '../../src/api/routes/route-list.ts';
import type { RouteKey } from '../../src/api/routes/table.ts';
import { defaultSocket } from '../../src/cli/shell/context.ts';
import { compileCheck, problemsText } from '../../src/schema/problems.ts';
import { type ApiSubject, apiSubjects, subjectOf } from './api-subjects.ts';
import { baseOf, named, typeSection } from './api-types.ts';
import { keysOf, keyTable, nameOf, type Schema, valueTypes } from './keys.ts';
import { anchorOf, block, code, link, page, table } from './markdown.ts';

const newVm = { name: 'web', memoryBytes: 2 ** 30, disks: [{ sizeBytes: 20 * 2 ** 30 }] };

/** Each is checked against its route's schema. A route that is not here must accept an empty body or query. */
const exampleInputs: Partial<Record<RouteKey, object>> = {
  'POST /v1/vms': newVm,
  'POST /v1/imports': newVm,
  'POST /v1/import-trials': newVm,
  'POST /v1/backup-repositories': { name: 'nas', location: '/mnt/backup' },
  'PATCH /v1/backup-repositories/:repository': { maxBytesPerSecond: 20_971_520 },
  'PUT /v1/backup-repositories/:repository/key': { key: 'YW4gZXhhbXBsZSwgbm90IGEga2V5' },
  'POST /v1/backups/copy': { repository: 'nas', to: 'offsite' },
  'GET /v1/backups': { repository: '/mnt/backup' },
  'GET /v1/backups/:backup/files': { repository: '/mnt/backup', path: '/disk0p1/etc' },
  'GET /v1/backups/:backup/files/content': {
    repository: '/mnt/backup',
    path: '/disk0p1/etc/fstab',
  },
  'GET /v1/backups/:backup/ova': { repository: '/mnt/backup' },
  'POST /v1/backups/:backup/pin': { repository: 'nas' },
  'POST /v1/backups/:backup/unpin': { repository: 'nas' },
  'PUT /v1/backups/:backup/note': { repository: 'nas', note: 'Before the upgrade' },
  'POST /v1/backups/verify': { repository: '/mnt/backup', vm: 'web' },
  'POST /v1/backups/test': { repository: '/mnt/backup', vm: 'web' },
  'POST /v1/backups/group-test': { repository: '/mnt/backup', vms: ['db', 'web'] },
  'GET /v1/backups/:backup/screenshot': { repository: '/mnt/backup' },
  'GET /v1/backups/:backup/cards': { repository: '/mnt/backup' },
  'POST /v1/backups/prune': { repository: '/mnt/backup', keep: { daily: 7 } },
  'POST /v1/backups/:backup/restore': { repository: '/mnt/backup', name: 'web2' },
  'POST /v1/standbys': { vm: 'db', repository: 'offsite', rpoMs: 300_000 },
  'PATCH /v1/standbys/:vm': { keep: 10 },
  'PATCH /v1/standby-tags/:tag': { bridges: { br0: 'br1' } },
  'POST /v1/standbys/test': { tag: 'prod' },
  'POST /v1/standbys/plan': { all: true },
  'POST /v1/standbys/promote': { vms: [{ vm: 'db', force: true }] },
  'POST /v1/standbys/demote': { vms: ['db'] },
  'POST /v1/backups/restore-all': { repository: '/mnt/backup', identity: 'keep', dryRun: true },
  'POST /v1/vms/:vm/live-restore/cancel': { discardWrites: true },
  'POST /v1/vms/:vm/live-restore/accept': { lostBytes: 65_536 },
  'POST /v1/vms/:vm/restore': { repository: '/mnt/backup', backup: '20270131-020000-5f3a9c1e' },
  'POST /v1/vms/:vm/backups': { repository: '/mnt/backup' },
  'PUT /v1/vms/:vm/backup-schedules/:schedule': {
    calendar: '02:30',
    repository: '/mnt/backup',
    keep: { daily: 7 },
  },
  'PUT /v1/backup-jobs/:job': { calendar: '02:30', repository: '/mnt/backup', keep: { daily: 7 } },
  'POST /v1/vms/:vm/clone': { name: 'web2', start: true },
  'POST /v1/vms/:vm/disks': { sizeBytes: 100 * 2 ** 30 },
  'POST /v1/vms/:vm/disk-imports': { sizeBytes: 100 * 2 ** 30 },
  'PUT /v1/imports/:vm/progress': { progress: 'disk0: 1073741824' },
  'PUT /v1/imports/:vm/disks/:disk': { offset: '0' },
  'POST /v1/conversions': {
    definition:
      'name: web\nmemory: 2048\nvirtio0: local-lvm:vm-100-disk-0\nnet0: virtio,bridge=vmbr0',
    networks: { vmbr0: 'br0' },
  },
  'POST /v1/plans': { vms: [newVm] },
  'PATCH /v1/vms/:vm': { cpus: 4, after: null },
  'POST /v1/batches': { action: 'stop', select: 'tag:test', options: { force: true } },
  'POST /v1/vms/:vm/start': { on: 'h2' },
  'POST /v1/vms/:vm/boot': { boot: 'disk' },
  'POST /v1/vms/:vm/required': { disk: 'disk1', required: false },
  'POST /v1/images': { name: 'debian-13' },
  'POST /v1/image-imports': { name: 'tools', kind: 'iso', sizeBytes: 1048576, source: 'tools.iso' },
  'PUT /v1/vms/:vm/drives/:drive': { from: 'image:tools' },
  'POST /v1/vms/:vm/cdrom': { ejected: true },
  'POST /v1/vms/:vm/recover': { name: 'web2', acceptDataLoss: true },
  'POST /v1/cluster/recover': { dryRun: true },
  'GET /v1/vms/:vm/logs': { lines: '20' },
  'POST /v1/vms/:vm/console/input': { data: 'bHMK' },
  'POST /v1/vms/:vm/agent/exec': { program: 'df', args: ['-h'] },
  'POST /v1/vms/:vm/agent/set-password': { user: 'root', password: 'PASSWORD' },
  'POST /v1/vms/:vm/disks/:disk/move': { to: 'fast' },
  'POST /v1/vms/:vm/disks/:disk/policy': { policy: 'mirror-3' },
  'POST /v1/vms/:vm/disks/:disk/accept': { host: 'h2' },
  'POST /v1/vms/:vm/disks/:disk/serve': { socket: '/tmp/web.sock', readOnly: true },
  'PUT /v1/hosts/:host/devices/:device/drain': {},
  'PUT /v1/hosts/:host/maintenance': { on: true },
  'PUT /v1/hosts/:host/fence-agent': {
    agent: 'fence_redfish',
    address: '192.0.2.91',
    username: 'fence',
    password: 'PASSWORD',
  },
  'PUT /v1/hosts/:host/site': { site: 'east' },
  'PUT /v1/sites/:site/maintenance': { on: true },
  'GET /v1/vms/:vm/check': { change: 'remove-disk', of: 'disk1' },
  'GET /v1/cluster/ok-to-stop': { hosts: 'h1' },
  'POST /v1/cluster/ca/sign': { host: 'h2', request: 'holdfast-ca-request-v1.eyJuYW1l' },
  'POST /v1/cluster/ca/accept': { signed: 'holdfast-ca-sign-v1.eyJjYSI6', fingerprint: '37:F4:2E' },
  'POST /v1/cluster/ca/finish': { without: ['h3'] },
  'PUT /v1/cluster/address': { address: '192.0.2.10/24' },
  'GET /v1/drills/plan': { kind: 'host', name: 'h2' },
  'POST /v1/drills': { kind: 'host', name: 'h2', guests: ['db', 'web'] },
  'POST /v1/qualifications': { networks: [{ bridge: 'br0', vlan: 20 }] },
  'POST /v1/network/plan': { file: { hosts: { h1: { eno2: { addresses: ['10.0.0.1/24'] } } } } },
  'POST /v1/network/change': { vlans: { bridge: 'br0', add: [20] } },
  'POST /v1/cluster/update/plan': { reboot: 'always' },
  'POST /v1/cluster/update': { hosts: ['h2', 'h3'] },
  'POST /v1/cluster/update/resume': { skip: ['h2'] },
  'POST /v1/cluster/what-if': { hosts: ['h1', 'h2'] },
  'PATCH /v1/cluster/migration': { maxDowntimeMs: 2000 },
  'PATCH /v1/cluster/admission': { hostFailures: 1, action: 'refuse' },
  'POST /v1/cluster/balance/moves': { vm: 'web', to: 'h2' },
  'PUT /v1/ha/timing': { profile: 'fast' },
  'PUT /v1/cluster/repair/partial-replicas': { enabled: true },
  'PUT /v1/cluster/recycle-bin': { keepMs: 2_592_000_000 },
  'PATCH /v1/vms/:vm/snapshots/:snapshot': { expiresInMs: 259_200_000 },
  'PUT /v1/cluster/audit-retention': { keepMs: 63_072_000_000 },
  'PUT /v1/cluster/snapshot-warning': { afterMs: 259_200_000 },
  'POST /v1/recycle-bin/:item/restore': { name: 'web-old' },
  'PATCH /v1/cluster/repair': { priority: 'high' },
  'PUT /v1/cluster/encryption': { required: true },
  'PUT /v1/ha/grace': { graceMs: 90_000 },
  'PUT /v1/ha/second-path': { enabled: true },
  'PUT /v1/ha/preferred-site': { site: 'east' },
  'PUT /v1/ha/vote-retreat': { enabled: true },
  'PUT /v1/cluster/balance/auto': { vms: true },
  'PUT /v1/cluster/balance/disks/auto': { disks: true },
  'GET /v1/objects': { problems: 'true' },
  'GET /v1/metadata': { service: 'backup', key: 'last' },
  'PUT /v1/metadata': { changes: [{ vm: 'web', service: 'backup', key: 'last', value: 3 }] },
  'POST /v1/storages': {
    name: 'fast',
    conf: 'mon_host = 192.0.2.10',
    pool: 'vms',
    user: 'holdfast',
    key: 'KEY',
  },
  'PATCH /v1/storages/:storage': { key: 'KEY' },
  'POST /v1/storages/:storage/recover': { dryRun: true },
  'POST /v1/webhooks': {
    name: 'chat',
    url: 'https://chat.example.com/hooks/SECRET',
    events: ['failover.*'],
  },
  'POST /v1/email-notifications': {
    name: 'ops',
    server: 'smtp.example.com',
    from: 'holdfast@example.com',
    to: ['ops@example.com'],
  },
  'PUT /v1/cluster/remote-access': { enabled: true },
  'POST /v1/session': { user: 'alice', password: 'PASSWORD' },
  'PUT /v1/session/password': { currentPassword: 'OLD', password: 'NEW' },
  'PATCH /v1/sso': {
    issuer: 'https://id.example.com',
    clientId: 'holdfast',
    groups: { admin: ['ops'] },
  },
  'PATCH /v1/ldap': {
    servers: ['ldaps://dc1.example.com'],
    bindDn: 'holdfast@example.com',
    bindPassword: 'PASSWORD',
    baseDn: 'DC=example,DC=com',
    groups: { admin: ['ops'] },
  },
  'POST /v1/ldap/test': { account: 'alice' },
  'POST /v1/sso/device-sessions': { deviceCode: 'CODE' },
  'PUT /v1/second-factor': { required: true },
  'POST /v1/second-factor/secrets': { account: 'alice@h1' },
  'POST /v1/session/second-factor/remove': { password: 'PASSWORD', code: '123456' },
  'POST /v1/users': { name: 'alice', role: 'operator', password: 'PASSWORD' },
  'PUT /v1/users/:user/role': { role: 'viewer' },
  'PUT /v1/users/:user/password': { password: 'PASSWORD' },
  'POST /v1/device-pools': { name: 'gpu', bus: 'pci' },
  'PATCH /v1/device-pools/:pool': { description: 'For inference' },
  'POST /v1/device-pools/:pool/devices': { host: 'h1', address: '0000:01:00.0' },
  'POST /v1/shares': {
    name: 'files',
    sizeBytes: 100 * 2 ** 30,
    image: 'image:debian-13',
    nic: { bridge: 'br0' },
    ip: { address: '192.0.2.60/24', gateway: '192.0.2.1', dns: ['192.0.2.1'] },
    clients: ['192.0.2.0/24'],
  },
  'PATCH /v1/shares/:vm': { addClients: ['192.0.2.7,root'] },
  'POST /v1/shares/:vm/resize': { addBytes: 50 * 2 ** 30 },
  'POST /v1/private-networks': { name: 'backend', project: 'shop' },
  'POST /v1/firewall-groups': {
    name: 'web',
    rules: [{ direction: 'in', action: 'allow', protocol: 'tcp', ports: ['80', '443'] }],
  },
  'PATCH /v1/firewall-groups/:group': { removeRule: 1 },
  'POST /v1/projects': { name: 'shop', networks: ['br0:20'], quota: { cpus: 16 } },
  'PATCH /v1/projects/:project': { repositories: ['nas'] },
  'POST /v1/projects/:project/grant': { user: 'alice', role: 'operator' },
  'POST /v1/projects/:project/revoke': { user: 'alice' },
  'POST /v1/tokens': { name: 'backup', user: 'alice' },
  'POST /v1/policies': { name: 'gold', failuresToTolerate: 2 },
};

const exampleParams: Readonly<Record<string, string>> = {
  ':backup': '20270131-020000-5f3a9c1e',
  ':repository': 'nas',
  ':storage': 'fast',
  ':vm': 'web',
  ':disk': 'disk0',
  ':drive': 'cdrom',
  ':image': 'debian-13',
  ':host': 'h3',
  ':policy': 'gold',
  ':group': 'web',
  ':orphan': 'web',
  ':project': 'shop',
  ':webhook': 'chat',
  ':notification': 'ops',
  ':schedule': 'nightly',
  ':user': 'alice',
  ':object': 'web%2Fdisk0',
};

function example(route: Route): string {
  const { method, url, query, body } = route;
  const input = exampleInputs[route.key];
  const expected = body ?? query;
  const problems = expected === undefined ? [] : compileCheck(expected)(input ?? {});
  if (problems.length > 0)
    throw new Error(`The example of ${route.key}: ${problemsText(problems)}`);
  const path = url.startsWith('/v1/imports/')
    ? url.replace(':vm', '$id')
    : url.replace(/:\w+/g, (param) => exampleParams[param] ?? param);
  if (input === undefined) return `api ${method} ${path}`;
  if (body !== undefined) return `api ${method} ${path} --json '${JSON.stringify(input)}'`;
  return `api ${method} '${path}?${new URLSearchParams({ ...input }).toString()}'`;
}

/** A request or reply that has fewer rows is repeated, since a link would save little. */
const minSharedRows = 5;

/** Describes the requests and replies of routes. It links to whatever it has described before. */
class Shapes {
  /** For each table, a link to the route that has it. */
  readonly #tables = new Map<string, string>();

  of(route: Route, label: string, schema: Schema | undefined, list = ''): string[] {
    if (schema === undefined || keysOf(schema).length === 0) return [];
    const name = nameOf(schema, named);
    if (name !== undefined) return [`${label}: ${list}${link(name)}.`];
    const keys = keysOf(schema, named);
    const base = label === 'Reply' ? baseOf(keys) : undefined;
    const hasDefaults = label === 'Query' || (label === 'Body' && route.method !== 'PATCH');
    const rows = keyTable(base?.added ?? keys, { named, defaults: hasDefaults ? 'all' : 'none' });
    if (base !== undefined)
      return [`${label}: ${list}${link(base.name)}, with these keys added:`, rows];
    const earlier = this.#tables.get(rows);
    if (earlier !== undefined)
      return [`${label}: ${list && `${list}objects with `}the same keys as ${earlier}.`];
    if (keys.length >= minSharedRows)
      this.#tables.set(
        rows,
        `${list && 'an item in '}the ${label.toLowerCase()} of ${link(code(route.key))}`,
      );
    return [`${label}: ${list && `${list}these objects.`}`.trim(), rows];
  }
}

function reply(route: Route, shapes: Shapes): string[] {
  const { reply: returns } = route;
  if (returns === undefined) return ['Reply: `{}`.'];
  if (typeof returns === 'string') return [`Reply: ${returns.replace(/\.$/, '')}.`];
  if (Array.isArray(returns)) return shapes.of(route, 'Reply', returns[0] as Schema, 'a list of ');
  return shapes.of(route, 'Reply', returns as Schema);
}

const conventionTexts = {
  etag: '[`ETag`](../../operating/api.md#lost-updates)',
  'if-match': '[`If-Match`](../../operating/api.md#lost-updates)',
  'idempotency-key': '[`Idempotency-Key`](../../operating/api.md#retries)',
  task: '[`Holdfast-Task`](../../operating/api.md#tasks)',
  'respond-async': '[`Prefer: respond-async`](../../operating/api.md#tasks)',
} as const;

function conventions({ supports }: Route): string {
  const texts = Object.entries(conventionTexts).filter(([key]) =>
    supports.some((one) => one === key),
  );
  return texts.length === 0 ? '' : `Headers: ${texts.map(([, text]) => text).join(', ')}.`;
}

function routeSection(route: Route, shapes: Shapes): string[] {
  const { summary, details = '', query, body } = route;
  return [
    `### ${route.key}`,
    `${summary} ${details}`.trim(),
    details.includes('Connection: Upgrade') ? '' : block('sh', example(route)),
    ...shapes.of(route, 'Query', query),
    ...shapes.of(route, 'Body', body),
    ...reply(route, shapes),
    conventions(route),
  ];
}

function subjectPage(name: string, subject: ApiSubject, shapes: Shapes): string {
  const { title, contents, guide, types = [] } = subject;
  const routes = routeList.filter(({ key }) => subjectOf(key) === name);
  return page(`API: ${title}`, 'src/api', [
    `${contents}. [HTTP API](../api.md) has what all routes share, such as roles and the function \`api\` of the examples. [The manual](../../operating/${guide}) explains the subject.`,
    table(
      ['Route', 'Role in the cluster', 'Or role in a project', 'Purpose'],
      routes.map((route) => [
        link(code(route.key)),
        route.role,
        route.members ? route.role.replace('admin', 'operator') : '',
        route.summary,
      ]),
    ),
    routes.length === 0 ? '' : '## Routes',
    ...routes.flatMap((route) => routeSection(route, shapes)),
    types.length === 0 ? '' : '## Types',
    ...types.flatMap(typeSection),
  ]);
}

function indexPage(): string {
  const placed = Object.values(apiSubjects).flatMap(({ types = [] }) => types);
  return page('HTTP API', 'src/api', [
    'Each host serves JSON over HTTP on a Unix socket (`api.socket` in its [configuration](configuration.md)), and answers for the part of the cluster that it can reach. Only the owner of the socket can open it, and may then do everything. With [remote access](../operating/remote-access.md), the same routes are served over HTTPS, and need a token.',
    table(
      ['Page', 'Contents'],
      Object.entries(apiSubjects).map(([name, { title, contents }]) => [
        `[${title}](api/${name}.md)`,
        contents,
      ]),
    ),
    '## What all routes share',
    'The examples use this shell function:',
    block(
      'sh',
      `api() { m=$1 p=$2; shift 2; curl -sN --unix-socket ${defaultSocket} -X "$m" "http://localhost$p" "$@"; }`,
    ),
    [
      '- [Using the API](../operating/api.md) explains pages, tasks, conditions and retries.',
      '- Each page begins with a table of its routes, and of the least role that each needs over HTTPS. A route without a role in a [project](../operating/projects.md) is closed to the members of projects.',
      '- `:vm` is the name or the id of a VM. Sizes are in bytes.',
      `- ${valueTypes.name}`,
      '- A request with an unknown key is refused. A body has a [size limit](sizes.md#api), and may be left out if no key is required.',
      '- A failure has a status of 400 or more and an [Error](#error) as its body. [Errors](errors.md) lists the codes.',
      '- An [overloaded host](../operating/api.md#an-overloaded-host) can answer any request with status 429 and `Retry-After`. That request has had no effect.',
      '- While a request other than `GET` runs, the host sends `102 Processing` every 5 s.',
    ].join('\n'),
    '## Common types',
    ...Object.keys(named)
      .filter((name) => !placed.includes(name))
      .flatMap(typeSection),
  ]);
}

/** Points each link to a heading at the page that has the heading. */
function withLinksAcross(pages: readonly (readonly [string, string])[]): Map<string, string> {
  const homes = new Map(
    pages.flatMap(([file, text]) =>
      (text.match(/(?<=^### ).*/gm) ?? []).map((heading) => [anchorOf(heading), file] as const),
    ),
  );
  const across = (file: string, text: string) =>
    text.replace(/(?<=\]\()#([\w-]+)/g, (local, anchor: string) => {
      const home = homes.get(anchor) ?? file;
      return home === file ? local : relative(dirname(file), home) + local;
    });
  return new Map(pages.map(([file, text]) => [file, across(file, text)]));
}

let written: Map<string, string> | undefined;

function apiPage(file: string): string {
  const shapes = new Shapes();
  written ??= withLinksAcross([
    ['api.md', indexPage()],
    ...Object.entries(apiSubjects).map(
      ([name, subject]) => [`api/${name}.md`, subjectPage(name, subject, shapes)] as const,
    ),
  ]);
  return written.get(file) ?? '';
}

/** By their paths in docs/reference. They link to each other, so the first call writes them all. */
export const apiPages = Object.fromEntries(
  ['api.md', ...Object.keys(apiSubjects).map((name) => `api/${name}.md`)].map((file) => [
    file,
    () => apiPage(file),
  ]),
);
