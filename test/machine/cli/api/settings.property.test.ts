// Each setting of a VM is changed alone, on a running, a suspended and a binned VM. The change keeps all that it does not
// name, every GET route answers afterwards, and the plan of the former definition undoes it. SEEDS chooses more seeds.

import { isDeepStrictEqual } from 'node:util';
import { expect, it } from 'vitest';
import { routeList } from '../../../../src/api/routes/route-list.ts';
import { VmChangeSchema } from '../../../../src/schema/vm/vm-change.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { addPool } from '../../../support/device-pools.ts';
import { isLongRun, seedCount } from '../../../support/effort.ts';
import { SeededRandom } from '../../../support/seeded-random.ts';
import { appOf, settle } from '../served-cluster.ts';
import { type SingleChange, singleChanges, sshKey } from './single-changes.ts';

const bare = (name: string) => ({
  name,
  memoryBytes: 128 * MiB,
  disks: [{ sizeBytes: MiB }],
  boot: 'disk',
});

/** It has something to lose in each setting with parts. */
const full = (name: string, n: number) => ({
  ...bare(name),
  ...{ topology: { sockets: 2, cores: 1, threads: 2 }, cpuFlags: ['-hle', '+pcid'] },
  ...{ tags: ['one', 'two'], after: ['one', 'two'], checks: ['exec:one', 'exec:two'] },
  ...{ separate: ['one', `two-${n}`], description: 'The shop', watchdog: true, maxRestarts: 7 },
  ...{ pci: ['gpu:optional'], usb: ['token:optional'], share: true },
  shareClients: ['192.0.2.1', '192.0.2.2,ro'],
  affinity: { hosts: ['host-1', 'host-2'], required: true, failback: true, ranks: { 'host-1': 2 } },
  disks: [
    { sizeBytes: MiB, label: 'root', serial: 'root', limits: { iops: 500, bandwidth: 8 * MiB } },
    { sizeBytes: MiB, serial: 'holdfast-share' },
  ],
  nics: [
    {
      ...{ label: 'lan', bridge: 'br0', vlan: 20, mtu: 1400, queues: 2, guestName: 'ens3' },
      ...{ filter: 'ip', addresses: [`192.0.2.${n}`], floating: [`192.0.2.1${n}`] },
      ...{ allow: ['dhcp-server'], firewall: { groups: ['ssh'], in: 'allow', out: 'drop' } },
    },
    { label: 'nat', user: true, restrict: true, forwards: [{ hostPort: 2200 + n, guestPort: 22 }] },
    { label: 'wan', bridge: 'br0', vlan: 30, filter: 'ip', addresses: [], firewall: {} },
  ],
  cloudInit: {
    ...{ sshKeys: [sshKey('A'), sshKey('B')], userData: '#cloud-config\n' },
    ip: { nic0: { address: `192.0.2.${n}/24`, gateway: '192.0.2.250', dns: ['192.0.2.251'] } },
  },
});

/** What may change besides the path that a change names, by a pattern for that path and its value. */
const consequences: readonly (readonly [RegExp, RegExp])[] = [
  [/^topology/, /^cpus$/],
  [/^cpus=/, /^topology\.sockets$/],
  [/^separate=null/, /^separate(Required|By)$/],
  [/^(firmware|secureBoot|tpm|resetEfivars)=/, /^(firmware|secureBoot|disks\.(efivars|tpm))\b/],
  [/^swapBytes=/, /^disks\.swap\b/],
  [/^newGeneration=/, /^generation$/],
  [
    /^nics\.nic\d\.(bridge|privateNetwork|user)=/,
    /^nics\.nic\d\.(bridge|privateNetwork|user|forwards|restrict)$/,
  ],
  [/^nics\.nic\d\.privateNetwork=/, /^nics\.nic\d\.vlan$/],
  [/^nics\.nic\d\.model="e1000e"/, /^nics\.nic\d\.queues$/],
  [/^nics\.nic\d\.filter=/, /^nics\.nic\d\.(addresses|floating|allow)$/],
  // The saved memory of a suspended VM gets a card's new filter and firewall.
  [/^nics\./, /^disks\.memory\.checkpoint\.values\.nics$/],
  [/^affinity\.hosts=/, /^affinity\.ranks\b/],
];

/** The definition as a map from paths to values, without what Holdfast derives. */
function leavesOf({ hardware, firewallGroups, cloudInitRevision, version, ...spec }) {
  const byName = (devices = []) => Object.fromEntries(devices.map((one) => [one.name, one]));
  const { removedKeys, userDataRevision, ...cloudInit } = spec.cloudInit ?? {};
  const { machineType, cpuModel, cpuFlags } = hardware;
  const flat = (value: unknown, path: string[]): [string, unknown][] =>
    typeof value === 'object' && value !== null && !Array.isArray(value)
      ? Object.entries(value).flatMap(([key, inner]) => flat(inner, [...path, key]))
      : [[path.join('.'), value]];
  const devices = { disks: byName(spec.disks), nics: byName(spec.nics) };
  return new Map(flat({ ...spec, machineType, cpuModel, cpuFlags, cloudInit, ...devices }, []));
}

/** The paths that had a value, and have another one now although the change does not name them. */
function unnamedLosses({ path, value }: SingleChange, before, after): string[] {
  const [, verb, list] = /^(add|remove)([A-Z]\w+)$/.exec(path.at(-1) ?? '') ?? [];
  const key = list ? list.replace(/^./, (letter) => letter.toLowerCase()) : path.at(-1);
  const named = [...path.slice(0, -1), key].join('.').replace('nicSecurity', 'nics');
  const [had, has] = [leavesOf(before), leavesOf(after)];
  const isNamed = (leaf: string): boolean => {
    if (verb === undefined) return `${leaf}.`.startsWith(`${named}.`);
    const lost = [had.get(leaf)].flat().filter((item) => ![has.get(leaf)].flat().includes(item));
    return leaf === named && lost.length === (verb === 'add' ? 0 : 1);
  };
  const follows = (leaf: string): boolean =>
    consequences.some(
      ([cause, effect]) => cause.test(`${named}=${JSON.stringify(value)}`) && effect.test(leaf),
    );
  return [...had.keys()].filter(
    (leaf) =>
      had.get(leaf) !== undefined &&
      !isDeepStrictEqual(had.get(leaf), has.get(leaf)) &&
      !isNamed(leaf) &&
      !follows(leaf),
  );
}

async function startedCluster(seed: number) {
  const cluster = new Cluster({ hosts: 3, seed, writeIntervalMs: 5000 });
  for (const { virtual } of cluster.machines) {
    virtual.capabilities = {
      ...virtual.capabilities,
      ...{ bridges: ['br0', 'br1'], vlanBridges: ['br0', 'br1'] },
      ...{ machineTypes: ['pc-q35-7.1', 'pc-q35-7.2'], firmwares: ['uefi', 'uefi-secure-boot'] },
      ...{ hasTpm: true, hugepageBytes: 1024 * MiB },
      cpu: {
        ...{ vendor: 'AuthenticAMD', models: [], missingFlags: [], addressBits: 46 },
        flags: ['hle', 'rtm', 'pcid'],
      },
    };
  }
  await cluster.start();
  for (const pool of ['gpu', 'nic']) await addPool(cluster, pool, 'gpu', []);
  for (const pool of ['key', 'token']) await addPool(cluster, pool, 'usb', []);
  const app = appOf(cluster.machines[0]);
  async function send(method: string, url: string, payload?: object) {
    const reply = await settle(cluster, app.inject({ method, url, payload }));
    expect(reply.statusCode, `${method} ${url}: ${reply.body}`).toBeLessThan(500);
    return reply;
  }
  async function must(method: string, url: string, payload?: object) {
    const reply = await send(method, url, payload);
    expect(reply.statusCode, `${url} ${JSON.stringify(payload)}: ${reply.body}`).toBeLessThan(300);
    return reply.json();
  }
  const anything = { networks: ['*'], storages: ['*'], policies: ['*'], pools: ['*'] };
  const { projects } = cluster.machines[0].manager;
  await cluster.wait(projects.create('shop', { ...anything, addresses: ['192.0.2.0/24'] }));
  await must('POST', '/v1/private-networks', { name: 'inner' });
  for (const name of ['ssh', 'http']) await must('POST', '/v1/firewall-groups', { name });
  const routes = routeList.filter(
    ({ method, url, stream, isUpgrade, isLongPoll }) =>
      method === 'GET' && !(stream ?? isUpgrade ?? isLongPoll) && app.hasRoute({ method, url }),
  );
  let turn = 0;
  /** A short run reads the status, and the other routes by turns. `names` fills the parameters. */
  async function getRoutes(names: Record<string, string>): Promise<void> {
    const known = { host: 'host-1', disk: 'disk0', group: 'ssh', project: 'shop', ...names };
    turn += 1;
    const due = routes.filter(
      ({ url }, at) => isLongRun || url === '/v1/cluster' || (at + turn) % 16 === 0,
    );
    const urls = due.map(({ url }) => url.replace(/:(\w+)/g, (_, key) => known[key] ?? 'x'));
    const replies = await settle(cluster, Promise.all(urls.map((url) => app.inject(url))));
    const failed = replies.flatMap(({ statusCode, body }, at) =>
      statusCode < 500 && statusCode !== 429 ? [] : `${urls[at]}: ${body}`,
    );
    expect(failed).toEqual([]);
    // The status turns a defect of its own into a warning.
    expect(replies[urls.indexOf('/v1/cluster')].body).not.toContain('report-failed');
  }
  return { cluster, send, must, getRoutes };
}

/** The state of a passed device cannot be saved. */
const withoutDevices = (name: string, n: number) => ({ ...full(name, n), pci: [], usb: [] });

const subjects = [
  { name: 'bare', state: 'running', definition: bare },
  { name: 'full', state: 'running', definition: full },
  { name: 'asleep', state: 'suspended', definition: withoutDevices },
  { name: 'gone', state: 'binned', definition: full },
];

it.each(Array.from({ length: seedCount(1) }, (_, at) => at + 1))(
  'a change keeps all that it does not name, and every GET route answers (seed %i)',
  async (seed) => {
    const random = new SeededRandom(seed);
    const { cluster, send, must, getRoutes } = await startedCluster(seed);
    const { manager } = cluster.machines[0];
    const accepted = new Set<string>();
    for (const [at, { name, state, definition }] of subjects.entries()) {
      const request = definition(name, at + 1);
      const { id } = await must('POST', '/v1/vms', request);
      const url = `/v1/vms/${id}`;
      if (state !== 'binned') await must('POST', `${url}/start`, {});
      if (state === 'suspended') await must('POST', `${url}/suspend`, {});
      await cluster.until(() => state !== 'suspended' || manager.vm(id).suspended !== undefined);
      for (const change of singleChanges(at + 1, random)) {
        const isRepeat = name !== 'full' && accepted.has(change.path[0]);
        if (isRepeat && !isLongRun && random.chance(0.85)) continue;
        const before = manager.vm(id).spec;
        const reply = await send('PATCH', url, change.body);
        const after = manager.vm(id).spec;
        const label = `${name}: ${JSON.stringify(change.body)}`;
        if (reply.statusCode >= 400) {
          expect(after, label).toEqual(before);
          continue;
        }
        accepted.add(change.path[0]);
        expect(unnamedLosses(change, before, after), label).toEqual([]);
        if (isDeepStrictEqual(leavesOf(before), leavesOf(after))) continue;

        const isBinned = state === 'binned' && (await send('DELETE', url)).statusCode < 300;
        const [item] = isBinned ? await must('GET', '/v1/recycle-bin') : [];
        await getRoutes({ vm: id, item: item?.id });
        if (isBinned) await must('POST', `/v1/recycle-bin/${item.id}/restore`, {});

        // A plan finds a VM by its name, and its devices by their labels.
        const labels = before.nics && { disks: { disk0: { label: 'root' } } };
        await must('PATCH', url, { name, project: null, ...labels });
        const [plan] = await must('POST', '/v1/plans', { vms: [request] });
        if (plan.action === 'update') await must('PATCH', url, plan.change);
        const [again] = await must('POST', '/v1/plans', { vms: [request] });
        expect([again.action, again.differences, again.refusals], label).toEqual(['none', [], []]);
      }
    }
    // A key that is missing here needs a value in single-changes.ts.
    expect([...accepted].sort()).toEqual(Object.keys(VmChangeSchema.properties).sort());
  },
);
