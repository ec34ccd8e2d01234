// What the route property test runs against: a simulated cluster whose first host serves every route, with users, and
// something for each route to act on.

import { onTestFinished } from 'vitest';
import { addRemoteAccess } from '../../../../src/api/server/access/remote-access.ts';
import type { App } from '../../../../src/api/server/app.ts';
import { csrfTokenOf, sessionCookieName } from '../../../../src/api/server/browser/cookie.ts';
import { type Access, createAccess } from '../../../../src/manager/access/access.ts';
import { hasTaskEnded } from '../../../../src/model/operations/task.ts';
import { createSecrets } from '../../../../src/platform/secrets.ts';
import { csrfHeader } from '../../../../src/schema/protocol.ts';
import { cephDefinition } from '../../../../src/simulator/world/ceph/ceph.ts';
import { VirtualHardware } from '../../../../src/simulator/world/hardware/hardware.ts';
import { Cluster } from '../../../support/cluster.ts';
import { SeededRandom } from '../../../support/seeded-random.ts';
import { SilentLog } from '../../../support/silent-log.ts';
import { offlineSignIn } from '../../../support/sso/offline.ts';
import { hostCredentials, password } from '../access/remote-host.ts';
import { appOf, settle, webVm } from '../served-cluster.ts';
import type { Hints } from './schema-values.ts';

const hosts = ['host-1', 'host-2', 'host-3', 'host-4'];
/** The simulated hosts have no sender of webhooks or mail, and their paths are not this machine's. */
const webhook = { name: 'hook', url: 'http://hook.invalid/', events: ['vm.created'] };
const email = {
  name: 'ops',
  server: 'mail.invalid',
  from: 'a@mail.invalid',
  to: ['b@mail.invalid'],
};
const dongle = { name: 'dongle', bus: 'usb' };
const dongleAddress = '1-1';
/** A token of a few seconds may expire, and be swept away, during any request. */
const isLasting = ([, value]) => !(value?.expiresAt - value?.createdAt < 60_000);
export const fixedHints: Hints = {
  host: hosts,
  hosts,
  site: ['east', 'west'],
  sites: ['east'],
  on: hosts,
  to: hosts,
  vm: ['web', 'db'],
  vms: ['web'],
  after: ['db'],
  disk: ['disk0'],
  device: ['main'],
  snapshot: ['snap1'],
  copied: ['0123456789abcdef'.repeat(2)],
  user: ['bob'],
  policy: ['gold'],
  project: ['shop'],
  group: ['http'],
  orphan: ['http'],
  network: ['backend'],
  bridge: ['br0', 'hfn0123456789ab'],
  privateNetwork: ['backend'],
  storage: ['ceph'],
  webhook: ['hook'],
  notification: [email.name],
  url: [webhook.url],
  events: webhook.events,
  type: webhook.events,
  password: [password],
  currentPassword: [password],
  name: ['one', 'two', 'three', 'four'],
  conf: [cephDefinition.conf],
  pool: [cephDefinition.pool],
  key: [cephDefinition.key],
  socket: ['/run/disk.sock'],
  path: ['/shared/disk'],
  boot: ['counter'],
  service: ['notes'],
  mac: ['52:54:00:00:00:01'],
  hostAddress: ['127.0.0.1'],
  address: ['10.0.0.2/24'],
  machineType: ['pc-q35-7.2'],
  'If-Match': ['*', '"0-0"'],
  Prefer: ['respond-async'],
  memoryBytes: [webVm.memoryBytes],
  disks: [webVm.disks],
  timeoutMs: [5000],
  uuid: ['4edf3eb0-1e40-479b-a275-567be3960df1'],
  backup: ['20270131-020000-5f3a9c1e'],
  backups: ['20270131-020000-5f3a9c1e'],
  schedule: ['nightly'],
  calendar: ['daily'],
  repository: ['/shared/backup'],
  from: ['image:base'],
  cdrom: ['image:base'],
  cdrom2: ['image:base'],
  checksum: [`sha256:${'0'.repeat(64)}`],
  removedKeys: ['A'.repeat(24)],
  keyFile: ['/shared/backup.key'],
  issuer: ['https://id.invalid'],
  secret: ['A'.repeat(32)],
  toKeyFile: ['/shared/copy.key'],
};

const settingKinds = [
  ...(['ldap', 'singleSignOn', 'secondFactor', 'secondFactorPolicy', 'repairPriority'] as const),
  ...(['partialReplicas', 'recycleBin', 'snapshotWarning', 'auditRetention'] as const),
  ...(['maintenance', 'disarmed', 'admission', 'balancing', 'shutdown', 'webhook'] as const),
  ...(['deviceDrain', 'encryptedDevices', 'firewallGroup', 'devicePool', 'poolMembers'] as const),
  ...(['storage', 'defaultStorage', 'remoteAccess', 'user', 'userRole', 'userPassword'] as const),
  ...([
    'apiToken',
    'timingProfile',
    'secondPath',
    'voteRetreat',
    'preferredSite',
    'email',
    'project',
    'projectGrant',
  ] as const),
  'privateNetwork',
  'daemonGrace',
  'hostSite',
  'fenceAgent',
];

export class RouteWorld {
  readonly cluster: Cluster;
  readonly app: App;
  readonly #access: Access;
  #token = '';
  #hangUp: (() => void) | null = null;

  static async start(seed: number): Promise<RouteWorld> {
    const cluster = new Cluster({ hosts: hosts.length, seed, ceph: true });
    cluster.workload.intervalMs = 5000;
    for (const { virtual } of cluster.machines) virtual.passthrough.add('usb');
    new VirtualHardware(cluster.machines[0].virtual, cluster.world); // it keeps the reports
    await cluster.start();
    const world = new RouteWorld(cluster, seed, await hostCredentials());
    await world.restore();
    return world;
  }

  private constructor(cluster: Cluster, seed: number, pem: { chain: string; key: string }) {
    this.cluster = cluster;
    const machine = cluster.machine('host-1');
    const host = machine.host!;
    const access = createAccess({
      ...offlineSignIn,
      self: machine.name,
      settings: host.settings,
      random: new SeededRandom(seed),
      // Without scrypt, which would take real time.
      secrets: {
        ...createSecrets(),
        hashPassword: async (text) => `hash ${text}`,
        checkPassword: async (text, hash) => hash === `hash ${text}`,
      },
      clock: { now: () => cluster.now(), wallTime: () => Date.UTC(2026, 0) + cluster.now() },
      addEvent: (event) => host.addEvent(event),
    });
    this.#access = access;
    const https = {
      address: '127.0.0.1',
      port: 0,
      url: null,
      webFolder: import.meta.dirname,
      announce: async () => {},
      credentials: async () => pem,
    };
    this.app = appOf(machine, (app) => {
      const options = { host: machine.name, access, https, hostUrls: () => [] };
      const remote = addRemoteAccess(app, options, machine.manager, new SilentLog());
      remote.start();
      onTestFinished(() => remote.close());
    });
  }

  get #manager() {
    return this.cluster.machine('host-1').manager;
  }

  /** The headers of the admin, as a program or as a browser. */
  login(isBrowser: boolean): Record<string, string> {
    const token = this.#token;
    return isBrowser
      ? { cookie: `${sessionCookieName}=${token}`, [csrfHeader]: csrfTokenOf(token) }
      : { authorization: `Bearer ${token}` };
  }

  /** Begins what the operation at `path` acts on, if that does not last. `restore` ends it. */
  async prepare(path: string): Promise<Hints> {
    if (path.startsWith('/v1/storages')) return { ...fixedHints, user: [cephDefinition.user] };
    if (path.startsWith('/v1/email')) {
      return { ...fixedHints, server: [email.server], from: [email.from], to: email.to };
    }
    if (path.startsWith('/v1/device-pools/'))
      return { ...fixedHints, pool: [dongle.name], host: ['host-1'], address: [dongleAddress] };
    if (path.includes('/fence-agent')) {
      const body = { agent: 'fence_redfish', address: 'host-2', username: 'x', password } as const;
      await this.cluster.wait(this.#manager.fenceAgents.set('host-2', body));
      return {
        ...fixedHints,
        host: ['host-2'],
        address: ['host-2'],
        username: ['x'],
        options: [{}],
      };
    }
    if (path === '/v1/shares') return { ...fixedHints, image: ['image:base'] };
    if (path.endsWith('/serve')) return { ...fixedHints, vm: ['db'] };
    if (path.startsWith('/v1/imports/')) return { ...fixedHints, vm: [await this.#beginImport()] };
    if (path.endsWith('/cancel') || path === '/v1/migrations/{id}') {
      const payload = { bandwidthBytesPerSecond: 2 ** 20 };
      const migrate = this.app.inject({ method: 'POST', url: '/v1/vms/web/migrate', payload });
      await settle(this.cluster, migrate);
    }
    if (path.startsWith('/v1/qualifications/')) {
      const begun = this.#manager.qualifications.start({ only: ['processors'] }, null);
      const { id } = await this.cluster.wait(begun);
      await this.#awaitTasks();
      return { id: [id] };
    }
    if (path.startsWith('/v1/tokens/')) {
      return { id: this.#access.tokens.list(null).map(({ id }) => id) };
    }
    if (path.startsWith('/v1/objects/')) {
      return { object: this.#manager.objects({}).map(({ object }) => object) };
    }
    if (!path.includes('{id}')) return fixedHints;
    const { tasks } = await this.cluster.wait(this.#manager.tasks.list());
    const active = tasks.filter((task) => !hasTaskEnded(task));
    return { id: (active.length > 0 ? active : tasks).map(({ id }) => id) };
  }

  async #beginImport(): Promise<string> {
    const find = () => this.#manager.vms().find(({ name }) => name === 'imported')?.id;
    if (this.#hangUp === null) {
      const payload = { ...webVm, name: 'imported' };
      const request = { method: 'POST', url: '/v1/imports', payloadAsStream: true } as const;
      const { raw } = await settle(this.cluster, this.app.inject({ ...request, payload }));
      this.#hangUp = () => void raw.res.emit('close');
    }
    return find() ?? 'imported';
  }

  /** All that a request can change, without what changes by itself. */
  async state(): Promise<unknown> {
    const manager = this.#manager;
    const { settings } = this.cluster.machine('host-1').host!;
    return {
      vms: manager.vms().map(({ id, name, spec }) => ({ id, name, spec })),
      objects: manager.objects({}).map(({ object }) => object),
      hosts: manager.hosts().map(({ name }) => name),
      policies: await this.cluster.wait(manager.policies.list()),
      settings: settingKinds.map((kind) => [...settings.all(kind)].filter(isLasting)),
    };
  }

  /** Undoes what would make later requests fail early, and waits for what earlier ones have begun. */
  async restore(): Promise<void> {
    const manager = this.#manager;
    const { users, tokens, logins } = this.#access;
    const attempt = (work: () => Promise<unknown>) => this.cluster.wait(work()).catch(() => {});
    const local = (method: 'POST' | 'DELETE', url: string, payload?: object) =>
      settle(this.cluster, this.app.inject({ method, url, ...(payload && { payload }) }));
    this.#hangUp?.();
    this.#hangUp = null;
    if (this.#access.port() === null) await attempt(() => this.#access.setEnabled(true));
    if (this.#access.factors.isRequired())
      await attempt(() => this.#access.factors.setRequired(false));
    for (const name of ['admin', 'bob'].filter((one) => users.named(one).length === 0)) {
      await attempt(() => users.create({ name, role: 'admin', password }));
    }
    if (!tokens.list(null).some(({ id, user }) => user === 'admin' && this.#token.includes(id))) {
      await attempt(() => users.setPassword('admin', password));
      await attempt(() => this.#access.factors.reset('admin'));
      const source = String(this.cluster.now());
      const login = () => this.cluster.wait(logins.login('admin', password, source));
      const { token } = await login().catch(async (error) => {
        if (error.code !== 'rate-limited') throw error;
        await this.cluster.run(60_000);
        return login();
      });
      this.#token = token;
    }
    manager.shutdown.cancelHost();
    await attempt(() => manager.shutdown.cancelCluster());
    for (const { name } of manager.hosts().filter(({ maintenance }) => maintenance)) {
      await attempt(() => manager.maintenance.set(name, { on: false }));
    }
    for (const { name } of manager.hosts().filter(({ devices }) => devices[0]?.drain)) {
      await attempt(() => manager.deviceDrains.cancel(name, 'main'));
    }
    if (manager.hosts().some(({ devices }) => devices[0]?.excluded))
      await attempt(() => manager.encryption.set({ required: false }));
    if (manager.webhooks.list().length === 0) await local('POST', '/v1/webhooks', webhook);
    if (manager.email.list().length === 0) await local('POST', '/v1/email-notifications', email);
    if (manager.projects.stored('shop') === null)
      await local('POST', '/v1/projects', { name: 'shop' });
    if (
      (await settle(this.cluster, manager.privateNetworks.list())).every(
        ({ name }) => name !== 'backend',
      )
    )
      await local('POST', '/v1/private-networks', { name: 'backend' });
    if (manager.firewall.list().every(({ name }) => name !== 'http'))
      await local('POST', '/v1/firewall-groups', { name: 'http' });
    const { settings } = this.cluster.machine('host-1').host!;
    if (settings.get('devicePool', dongle.name) === null) {
      await local('POST', '/v1/device-pools', dongle);
      await local('POST', '/v1/device-pools/dongle/devices', {
        host: 'host-1',
        address: dongleAddress,
      });
    }
    const policies = await this.cluster.wait(manager.policies.list());
    if (!policies.some(({ name }) => name === 'gold')) {
      await local('POST', '/v1/policies', { name: 'gold', failuresToTolerate: 1, stripes: 1 });
    }
    if (settings.get('storage', 'ceph') === null) {
      await this.cluster.addCeph('ceph');
    }
    await this.#awaitTasks();
    for (const { id, name } of manager.vms().filter((vm) => !['web', 'db'].includes(vm.name))) {
      await attempt(() => manager.stopVm(id, { force: true }));
      await local('DELETE', `/v1/vms/${name}?purge=true`);
    }
    for (const name of ['web', 'db']) {
      if (manager.vms().some((vm) => vm.name === name)) continue;
      await local('POST', '/v1/vms', { ...webVm, name });
    }
    if (this.cluster.running('web').length === 0) await local('POST', '/v1/vms/web/start');
  }

  async #awaitTasks(): Promise<void> {
    for (let waits = 0; waits < 20; waits += 1) {
      const { tasks } = await this.cluster.wait(this.#manager.tasks.list());
      if (tasks.every(hasTaskEnded)) return;
      for (const { id } of tasks.filter(({ cancelRole }) => cancelRole !== null)) {
        await this.cluster.wait(this.#manager.tasks.cancel(id)).catch(() => {});
      }
      await this.cluster.run(500);
    }
  }
}
