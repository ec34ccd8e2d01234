// Every route that edits a setting, raced through two hosts.

import { expect, it, onTestFinished, vi } from 'vitest';
import { routeList } from '../../../../src/api/routes/route-list.ts';
import { addRemoteAccess } from '../../../../src/api/server/access/remote-access.ts';
import { Turns } from '../../../../src/host/settings/turns.ts';
import { createAccess } from '../../../../src/manager/access/access.ts';
import { recordKeyOf } from '../../../../src/model/qualification/power-record.ts';
import { createRandom } from '../../../../src/platform/random.ts';
import { createSecrets } from '../../../../src/platform/secrets.ts';
import { VirtualHostNetwork } from '../../../../src/simulator/world/host-network.ts';
import { virtualSoftware } from '../../../../src/simulator/world/software.ts';
import type { Cluster } from '../../../support/cluster.ts';
import { SilentLog } from '../../../support/silent-log.ts';
import { offlineSignIn } from '../../../support/sso/offline.ts';
import { FollowedCluster } from '../../../virtual/cluster/standby/followed-cluster.ts';
import { hostCredentials } from '../access/remote-host.ts';
import { appOf, settle } from '../served-cluster.ts';
import { otherRoutes, otherSubjects, type Request, races } from './setting-races.ts';

const params: Record<string, string> = {
  ':host': 'host-3',
  ':device': 'main',
  ':address': '0000:01:00.0',
  ':vm': 'db',
};

function clientOf(cluster: Cluster, name: string) {
  const machine = cluster.machine(name);
  const { manager, settings } = machine.host!;
  const access = createAccess({
    ...offlineSignIn,
    self: machine.name,
    settings,
    random: createRandom(),
    secrets: createSecrets({ N: 16, r: 1, p: 1 }),
    clock: { now: () => cluster.now(), wallTime: () => machine.virtual.wallTimeMs },
    addEvent() {},
  });
  const https = {
    address: '127.0.0.1',
    port: 0,
    url: null,
    webFolder: import.meta.dirname,
    announce: async () => {},
    credentials: hostCredentials,
  };
  const app = appOf(machine, (bare) => {
    const options = { host: name, access, https, hostUrls: () => [] };
    const remote = addRemoteAccess(bare, options, manager, new SilentLog());
    onTestFinished(() => remote.close());
  });
  async function logIn() {
    const user = access.users.find('x');
    const fields = { name: 'login', role: null, password: access.users.credentialOf(user.id) };
    return { authorization: `Bearer ${(await access.tokens.issue(user, fields, 600_000)).token}` };
  }
  return async ([route, body]: Request, headers: object = {}) => {
    const [method, path = ''] = route.split(' ');
    return app.inject({
      method: method as 'GET',
      url: path.replace(/:\w+/g, (param) => params[param] ?? 'x'),
      headers: { ...headers, ...(path.includes('session/') && (await logIn())) },
      ...(path.includes('session') && { remoteAddress: '127.0.0.2' }),
      ...(method!.startsWith('P') && { payload: body ?? {} }),
    });
  };
}

async function recordLostWrites(cluster: Cluster): Promise<void> {
  const { settings, manager } = cluster.machine('host-3').host!;
  const { name: host, devices } = manager.hosts().find((it) => it.name === 'host-3')!;
  const device = { host, name: 'main', store: devices[0]!.store!, serials: [] };
  const record = { ...device, cuts: 1, lostWrites: 1, isAccepted: false };
  await cluster.wait(settings.change('powerTest', () => record, recordKeyOf(device)));
}

/** Makes the next edit wait for a second one, so that both begin at the same moment. */
function startingLine() {
  const { run } = Turns.prototype;
  let waiting: (() => void)[] | null = null;
  const spy = vi.spyOn(Turns.prototype, 'run').mockImplementation(async function (
    this: Turns,
    work,
  ) {
    if (waiting?.length === 0) await new Promise<void>((start) => waiting?.push(start));
    else open();
    return run.call(this, work);
  });
  onTestFinished(() => spy.mockRestore());
  function open(): void {
    waiting?.[0]?.();
    waiting = null;
  }
  return { close: () => (waiting = []), open, isReached: () => waiting === null };
}

it('has a race for each route that changes something, or a reason why it needs none', () => {
  const raced = new Set(races.flatMap(({ requests }) => requests.map(([route]) => route)));
  const changing = routeList.filter(
    ({ method, url }) => method !== 'GET' && !otherSubjects.test(url),
  );
  expect([...raced, ...otherRoutes].sort()).toEqual(changing.map(({ key }) => key).sort());
});

it('keeps each change that succeeds, and refuses one with an old ETag', async () => {
  const site = new FollowedCluster();
  const { cluster } = site;
  for (const { virtual } of cluster.machines) {
    const open = async () => ({ id: 'r', encrypted: true });
    Object.assign(virtual.repositories!, { open, setKeys: async () => {} });
    new VirtualHostNetwork(virtual, cluster.world);
    const software = virtualSoftware(virtual, cluster.world.time);
    virtual.software = () => ({ ...software(), runScript: async () => 'running' });
    virtual.capabilities = { ...virtual.capabilities, hasRbdDriver: true };
    virtual.passthrough.add('gpu');
    virtual.passthrough.add('gpu');
  }
  await cluster.start();
  await cluster.wait(site.nameRepository());
  site.backUp({ disk0: [1] }, { tags: ['x'] });
  await site.add();
  await recordLostWrites(cluster);
  await cluster.run(3000);
  const clients = [clientOf(cluster, 'host-2'), clientOf(cluster, 'host-3')] as const;
  const losses: string[] = [];
  for (const { manager } of cluster.machines)
    manager.onEvent(({ type, text }) => void (type === 'settings.changeLost' && losses.push(text)));
  const line = startingLine();

  for (const { requests, successes, shown } of races) {
    const [[key]] = requests;
    const { supports, url } = routeList.find((route) => route.key === key)!;
    const read = () => settle(cluster, clients[1]([`GET ${url}` as typeof key]));
    if (supports.includes('if-match') && (await read()).statusCode === 200) {
      const stale = await settle(cluster, clients[0](requests[0], { 'if-match': '"old"' }));
      expect.soft(stale.statusCode, key).toBe(412);
    }

    line.close();
    const sent = requests.map((request, at) => clients[at]!(request));
    // A request that is refused before its edit would leave the other waiting.
    await settle(cluster, Promise.race(sent));
    await cluster.run(300);
    const hasRaced = line.isReached();
    line.open();
    const replies = await settle(cluster, Promise.all(sent));
    const refusals = replies.filter(({ statusCode }) => statusCode >= 400);
    const title = `${key} ${refusals.map(({ body }) => body).join(' ')}`;
    expect
      .soft({ hasRaced, successes: 2 - refusals.length, losses: losses.splice(0) }, title)
      .toEqual({ hasRaced: true, successes: expect.toBeOneOf([...successes]), losses: [] });
    if (shown) expect.soft((await read()).json(), key).toMatchObject(shown);
  }
});
