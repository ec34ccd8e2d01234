// For each route that edits a setting, two requests that compete; and the routes that edit none.

import type { RouteKey } from '../../../../src/api/routes/table.ts';
import { cephDefinition } from '../../../../src/simulator/world/ceph/ceph.ts';

export type Request = readonly [route: RouteKey, body?: object];

export interface Race {
  readonly requests: readonly [Request, Request];
  /** How many of the two may succeed. */
  readonly successes: readonly number[];
  /** Part of what a GET of the first request's path then shows. */
  readonly shown?: object | undefined;
}

/** Whichever comes second must be refused. */
const one = (first: Request, second = first): Race => ({
  requests: [first, second],
  successes: [1],
});
const both = (first: Request, second = first, shown?: object): Race => ({
  requests: [first, second],
  successes: [2],
  shown,
});
/** One of the two orders refuses a request. */
const either = (first: Request, second = first): Race => ({
  requests: [first, second],
  successes: [1, 2],
});
/** Two changes of different fields. */
const merged = (route: RouteKey, first: object, second: object): Race =>
  both([route, first], [route, second], { ...first, ...second });

const password = 'correct horse battery';
const name = 'x';
const { conf, pool, user, key } = cephDefinition;
const job = { calendar: 'daily', repository: name };
const addRule = { rule: { direction: 'in', action: 'allow' } };
const mail = { server: 'mail.example', from: 'a@mail.example', to: ['b@mail.example'] };
const fenceAgent = { agent: 'fence_redfish', address: 'host-1', username: name, password };
const events = ['pool.set'];
const enrol = { secret: 'A'.repeat(32), code: '000001' };

/** They run in this order on one cluster. */
export const races: readonly Race[] = [
  one(['POST /v1/network/change', { vlans: { bridge: 'br0', add: [20] } }]),
  one(['POST /v1/network/change/cancel']),

  one(['POST /v1/cluster/update', { hosts: ['host-1'], reboot: 'never' }]),
  both(['POST /v1/cluster/update/pause'], ['POST /v1/cluster/update/resume']),
  one(['POST /v1/cluster/update/cancel']),

  one(['POST /v1/projects', { name }]),
  merged('PATCH /v1/projects/:project', { quota: { cpus: 2 } }, { networks: ['br0'] }),
  both(['POST /v1/projects/:project/grant', { group: 'devs', role: 'viewer' }]),
  one(['POST /v1/projects/:project/revoke', { group: 'devs' }]),
  one(['DELETE /v1/projects/:project']),

  one(['POST /v1/firewall-groups', { name }]),
  both(['PATCH /v1/firewall-groups/:group', { addRule }], undefined, { rules: [{}, {}] }),
  one(['DELETE /v1/firewall-groups/:group']),

  one(['POST /v1/private-networks', { name }]),
  one(['DELETE /v1/private-networks/:network']),

  one(['POST /v1/device-pools', { name, bus: 'pci' }]),
  both(
    ['PATCH /v1/device-pools/:pool', { description: 'a' }],
    ['PATCH /v1/device-pools/:pool', { description: 'b' }],
  ),
  both(
    ['POST /v1/device-pools/:pool/devices', { host: 'host-3', address: '0000:01:00.0' }],
    ['POST /v1/device-pools/:pool/devices', { host: 'host-3', address: '0000:02:00.0' }],
  ),
  either(['DELETE /v1/device-pools/:pool/devices/:host/:address']),
  one(['DELETE /v1/device-pools/:pool']),

  one(['POST /v1/backup-repositories', { name, location: '/x', key: 'a'.repeat(64) }]),
  one(
    ['PATCH /v1/backup-repositories/:repository', { location: '/y' }],
    ['PATCH /v1/backup-repositories/:repository', { maxBytesPerSecond: 2 ** 24 }],
  ),
  both(
    ['PUT /v1/backup-repositories/:repository/key', { key: 'b'.repeat(64) }],
    ['PUT /v1/backup-repositories/:repository/key', { key: 'c'.repeat(64) }],
  ),
  both(['PUT /v1/backup-jobs/:job', job]),
  both(['PUT /v1/backup-jobs/:job', { ...job, retries: 0 }], ['POST /v1/backup-jobs/:job/pause'], {
    retries: 0,
    state: 'paused',
  }),
  both(['POST /v1/backup-jobs/:job/resume']),
  both(['POST /v1/backup-jobs/:job/run']),
  either(['DELETE /v1/backup-jobs/:job']),
  one(['DELETE /v1/backup-repositories/:repository']),

  both(
    ['POST /v1/standbys', { repository: 'offsite', tag: name, keep: 2 }],
    ['POST /v1/standbys', { repository: 'offsite', tag: name, keep: 3 }],
  ),
  both(['PATCH /v1/standby-tags/:tag', { keep: 4 }], ['DELETE /v1/standbys/:vm']),
  either(['DELETE /v1/standby-tags/:tag']),

  one(['POST /v1/policies', { name, failuresToTolerate: 1 }]),
  one(['POST /v1/policies/:policy/default'], ['DELETE /v1/policies/:policy']),
  one(['POST /v1/storages', { name, conf, pool, user, key }]),
  one(['PATCH /v1/storages/:storage', { conf: conf.replace('2.1', '2.2') }]),
  one(['POST /v1/storages/:storage/default'], ['DELETE /v1/storages/:storage']),

  one(['POST /v1/webhooks', { name, url: 'https://hooks.example/', events }]),
  either(['DELETE /v1/webhooks/:webhook']),
  one(['POST /v1/email-notifications', { name, ...mail, events }]),
  either(['DELETE /v1/email-notifications/:notification']),

  both(
    ['PUT /v1/cluster/remote-access', { enabled: true, port: 9443 }],
    ['PUT /v1/cluster/remote-access', { enabled: true }],
    { port: 9443 },
  ),
  one(['POST /v1/users', { name, role: 'viewer', password }]),
  both(
    ['PUT /v1/users/:user/role', { role: 'admin' }],
    ['PUT /v1/users/:user/role', { role: 'operator' }],
  ),
  both(['PUT /v1/users/:user/password', { password }]),
  one(['PUT /v1/session/password', { currentPassword: password, password }]),
  one(
    ['POST /v1/session', { user: name, password, enrol }],
    ['POST /v1/browser-session', { user: name, password, enrol }],
  ),
  either(
    ['POST /v1/session/second-factor/remove', { password, code: '000002' }],
    ['DELETE /v1/users/:user/second-factor'],
  ),
  both(['PUT /v1/second-factor', { required: true }]),
  one(['DELETE /v1/users/:user']),
  both(['PATCH /v1/sso', { issuer: 'https://id.example', clientId: name }]),
  both(['PATCH /v1/sso', { nameClaim: 'a' }], ['PATCH /v1/sso', { groupsClaim: 'b' }], {
    provider: { nameClaim: 'a', groupsClaim: 'b' },
  }),
  either(['DELETE /v1/sso']),
  both([
    'PATCH /v1/ldap',
    { servers: ['ldaps://dc.example'], bindDn: 'cn=a', bindPassword: 'b', baseDn: 'dc=c' },
  ]),
  both(['PATCH /v1/ldap', { userAttribute: 'a' }], ['PATCH /v1/ldap', { graceMs: 600_000 }], {
    directory: { userAttribute: 'a', graceMs: 600_000 },
  }),
  either(['DELETE /v1/ldap']),

  merged(
    'PATCH /v1/cluster/migration',
    { maxDowntimeMs: 500 },
    { bandwidthBytesPerSecond: 2 ** 27 },
  ),
  both(
    ['PATCH /v1/cluster/admission', { hostFailures: 2 }],
    ['PATCH /v1/cluster/admission', { action: 'refuse' }],
    { reserve: { hostFailures: 2, action: 'refuse' } },
  ),
  both(
    ['PUT /v1/cluster/balance/auto', { vms: true }],
    ['PUT /v1/cluster/balance/disks/auto', { disks: true }],
  ),
  both(
    ['PUT /v1/cluster/repair/partial-replicas', { enabled: true }],
    ['PUT /v1/cluster/repair/partial-replicas', { enabled: false }],
  ),
  both(
    ['PATCH /v1/cluster/repair', { priority: 'high' }],
    ['PATCH /v1/cluster/repair', { priority: 'low' }],
  ),
  both(
    ['PUT /v1/cluster/recycle-bin', { keepMs: 0 }],
    ['PUT /v1/cluster/recycle-bin', { keepMs: 60_000 }],
  ),
  both(
    ['PUT /v1/cluster/snapshot-warning', { afterMs: 0 }],
    ['PUT /v1/cluster/snapshot-warning', { afterMs: 60_000 }],
  ),
  both(
    ['PUT /v1/cluster/audit-retention', { keepMs: 100 * 86_400_000 }],
    ['PUT /v1/cluster/audit-retention', { keepMs: 200 * 86_400_000 }],
  ),
  both(['PUT /v1/ha/grace', { graceMs: 0 }], ['PUT /v1/ha/grace', { graceMs: 90_000 }]),
  both(['PUT /v1/ha/timing', { profile: 'fast' }], ['PUT /v1/ha/timing', { profile: 'default' }]),
  both(
    ['PUT /v1/ha/second-path', { enabled: true }],
    ['PUT /v1/ha/second-path', { enabled: false }],
  ),
  both(['PUT /v1/ha/preferred-site', { site: null }]),
  both(
    ['PUT /v1/ha/vote-retreat', { enabled: true }],
    ['PUT /v1/ha/vote-retreat', { enabled: false }],
  ),
  both(['PUT /v1/hosts/:host/devices/:device/drain', { force: true }]),
  both(['DELETE /v1/hosts/:host/devices/:device/drain']),
  one(['POST /v1/hosts/:host/devices/:device/accept']),
  both(['PUT /v1/hosts/:host/fence-agent', fenceAgent]),
  both(['DELETE /v1/hosts/:host/fence-agent']),
  both(['PUT /v1/hosts/:host/site', { site: name }]),
  both(['PUT /v1/sites/:site/maintenance', { on: true, force: true }], undefined, { on: true }),
  both(['PUT /v1/sites/:site/maintenance', { on: false }], undefined, { on: false }),
  both(
    ['PUT /v1/hosts/:host/maintenance', { on: true, force: true, evacuateData: true }],
    ['PUT /v1/hosts/:host/maintenance', { on: true, force: true, allowRestart: true }],
    { evacuateData: true, allowRestart: true },
  ),
  both(
    ['PUT /v1/cluster/encryption', { required: true, force: true }],
    ['PUT /v1/cluster/encryption', { required: false }],
  ),
];

/** The paths whose routes change a VM's record, an image, a repository or the CA. */
export const otherSubjects =
  /^\/v1\/(vms|batches|shares|recycle-bin|imports|import-trials|images|image-imports|backups|cluster\/ca)(\/|$)/;

export const otherRoutes: readonly RouteKey[] = [
  // They add an entry under a new random key, or end one for good, which no other change can undo.
  'POST /v1/tokens',
  'DELETE /v1/tokens/:id',
  'DELETE /v1/session',
  'DELETE /v1/browser-session',
  'POST /v1/sso/device-sessions',
  'DELETE /v1/hosts/:host/devices/:device',
  // It deletes files, and changes no setting.
  'POST /v1/hosts/:host/found-replicas/discard',
  // They replace a whole value in an emergency, which must not wait for a turn.
  'POST /v1/ha/disarm',
  'POST /v1/ha/arm',
  'POST /v1/cluster/shutdown',
  'DELETE /v1/cluster/shutdown',
  // They change records in the store, which have a quorum.
  'PUT /v1/metadata',
  'PUT /v1/cluster/address',
  'DELETE /v1/cluster/address',
  'PATCH /v1/standbys/:vm',
  'POST /v1/standbys/:vm/update',
  'POST /v1/standbys/test',
  'POST /v1/standbys/promote',
  'POST /v1/standbys/demote',
  'POST /v1/storages/:storage/recover',
  'POST /v1/cluster/recover',
  'POST /v1/cluster/balance/moves',
  'POST /v1/cluster/balance/disks',
  // They change one host, the member list or the feature level.
  'POST /v1/hosts/tokens',
  'POST /v1/cluster/ca-key/share',
  'POST /v1/hosts/:host/certificate/rotate',
  'POST /v1/host/prepare-restart',
  'POST /v1/hosts/:host/confirm-off',
  'DELETE /v1/hosts/:host',
  'POST /v1/host/shutdown',
  'DELETE /v1/host/shutdown',
  'POST /v1/cluster/upgrade/finish',
  'POST /v1/drills',
  'POST /v1/login-links',
  // Only one runs at a time, and its task takes a turn for the result of a power test.
  'POST /v1/qualifications',
  // It does what the route does that ends the task's work.
  'POST /v1/tasks/:id/cancel',
  // They store nothing.
  'POST /v1/email-notifications/:notification/test',
  'POST /v1/webhooks/:webhook/test',
  'POST /v1/standbys/plan',
  'POST /v1/hosts/:host/fence-agent/test',
  'POST /v1/ldap/test',
  'POST /v1/sso/browser-flows',
  'POST /v1/sso/device-flows',
  'POST /v1/second-factor/secrets',
  'POST /v1/backup-repositories/:repository/check',
  'POST /v1/conversions',
  'POST /v1/plans',
  'POST /v1/cluster/update/plan',
  'POST /v1/network/plan',
  'POST /v1/cluster/what-if',
];
