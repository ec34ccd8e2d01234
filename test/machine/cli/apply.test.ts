// `holdfast apply` through a real API server, against the real manager of a cluster on virtual time.

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, it } from 'vitest';
import { stringify } from 'yaml';
import { HoldfastError } from '../../../src/model/errors.ts';
import { type Served, served } from './served-cluster.ts';

let host: Served;
beforeEach(async () => {
  host = await served();
});

const cli = (...args: string[]) => host.run(args);

function apply(vms: readonly object[], ...options: string[]) {
  const file = host.file('vms.yaml', vms.map((one) => stringify(one)).join('---\n'));
  return cli('apply', '-f', file, ...options);
}

const vm = (name: string, keys = {}) => ({
  name,
  memory: '96MiB',
  disks: [{ size: '1MiB' }],
  ...keys,
});
const specs = () => host.manager.vms().map(({ spec }) => spec);
const cloudInit = { userData: '#cloud-config\n' };

it('creates, shows and makes changes, and then has nothing to do', async () => {
  const before = {
    nics: [{ user: true }, { bridge: 'br0' }],
    priority: 'high',
    after: ['db'],
    cloudInit,
  };
  const disks = [{ size: '1MiB' }, { size: '2MiB' }];
  const first = [vm('web10'), vm('web2', { ...before, disks })];
  expect((await apply(first, '--dry-run')).out).toContain('2 to create, 0 to update');
  expect(specs()).toEqual([]);
  expect((await apply(first)).out).toContain('2 created, 0 updated, 0 unchanged');
  expect(specs().map(({ name }) => name)).toEqual(['web2', 'web10']);
  expect((await apply(first)).out).toContain('0 created, 0 updated, 2 unchanged');
  await cli('vm', 'start', 'web2');

  const created = specs();
  const policy = { failuresToTolerate: 0, stripes: 1 };
  const second = [
    vm('web10', { readyWhen: 'started', after: [], protected: true, policy: 'mirror' }),
    vm('web2', {
      memory: '128MiB',
      nics: [{ user: true, model: 'e1000e' }],
      whenHung: 'ignore',
      disks: [{ size: '1MiB' }, { size: '2MiB', required: false, policy }],
    }),
  ];
  const { out } = await apply(second, '--dry-run');
  expect(out).toContain('VM web10: unchanged\nVM web2: update\n  memory: 96MiB -> 128MiB\n');
  expect(out).toContain('  priority: high -> medium\n  after: db -> none\n');
  expect(specs()).toEqual(created);
  expect((await apply(second)).out).toMatch(/Updated VM web2\. Pending .*: memory, nic0, nic1/);
  expect(host.manager.vm('web2').spec).toMatchObject({
    memoryBytes: 128 * 2 ** 20,
    priority: 'medium',
    whenHung: 'leave',
    cloudInit,
    nics: [{ model: 'e1000e', mac: created[0]?.nics?.[0]?.mac }],
    disks: [{ name: 'disk0' }, { required: false, policy }],
  });
  expect(JSON.parse((await apply(second, '-o', 'json')).out).vms).toMatchObject([
    { name: 'web10', action: 'none', applied: false },
    { name: 'web2', action: 'none', differences: [] },
  ]);
});

it('finds disks and cards by their labels, which change without a restart', async () => {
  const [boot, data] = [
    { size: '1MiB', label: 'boot' },
    { size: '2MiB', label: 'data' },
  ];
  await apply([
    vm('web', { disks: ['1MiB', '2MiB'], nics: [{ bridge: 'br0' }, { bridge: 'br0' }] }),
  ]);
  await cli('vm', 'start', 'web');
  const refused = await apply([vm('web', { disks: [boot, data], nics: [{ bridge: 'br0' }] })]);
  expect(refused.err).toMatch(/does not say what becomes of nic0 .*, nic1 .*their `mac`/s);
  const [wan, lan] = ['wan', 'lan'].map((label) => ({ bridge: 'br0', label }));
  const { out } = await apply([vm('web', { disks: [boot, data], nics: [wan, lan] })]);
  expect(out).toMatch(/disk1.label: none -> data\n.*Updated VM web.\n/s);
  const { nics, disks } = host.manager.vm('web').spec;
  const cloudInit = { ip: { lan: 'dhcp' } };
  await apply([vm('web', { disks: [data, boot], nics: [lan], cloudInit })]);
  expect(specs()).toMatchObject([
    { disks, nics: [nics?.[1]], cloudInit: { ip: { nic1: 'dhcp' } } },
  ]);
  const cardless = await apply([vm('web', { disks: [data, boot] })]);
  expect(cardless.out).toContain('cloudInit.ip.nic1: dhcp -> none');
  expect((await apply([vm('web', { disks: [data] })])).err).toContain('disk0 is missing');
  expect((await apply([vm('web', { disks: [data, data] })])).err).toContain('the label "data"');
  expect((await cli('disk', 'add', 'web', 'size=1MiB,label=data')).err).toContain(
    'the label "data"',
  );
});

it('neither reads the image of an existing VM nor resets what it boots', async () => {
  await apply([vm('imported', { boot: 'disk' })]);
  for (const disk of [{ from: 'long-gone.qcow2' }, { size: '1MiB' }]) {
    const { status, out } = await apply([vm('imported', { disks: [disk] })]);
    expect([status, out]).toEqual([0, expect.stringContaining('VM imported: unchanged')]);
  }
  expect((await apply([vm('imported', { boot: 'counter' })])).err).toContain('would overwrite');
});

it('grows a disk, and never shrinks one', async () => {
  const sized = (size: string) => apply([vm('web', { disks: [{ size }] })]);
  await sized('1MiB');
  expect((await sized('3MiB')).out).toContain('disk0.size: 1MiB -> 3MiB');
  expect(host.manager.object('web/disk0').sizeBytes).toBe(3 * 2 ** 20);
  expect((await sized('2MiB')).err).toContain('disk0 has 3MiB, and cannot shrink to 2MiB');
  const { out } = await cli('disk', 'resize', 'web/disk0', '+1MiB');
  expect(out).toBe('Resized web/disk0 from 3MiB to 4MiB.\n');
  expect((await sized('4MiB')).out).toContain('VM web: unchanged');
});

const two = [{ size: '1MiB' }, { size: '1MiB' }];

const impossible: [string, object, RegExp][] = [
  ['a disk too large', vm('old', { disks: [{ size: '60TiB' }, two[1]] }), /disk0 needs .* more/],
  ['a disk less', vm('old'), /lacks 1 of disk0, disk1/],
  ['a disk more', vm('old', { disks: [...two, two[0]] }), /disk2 is new/],
  ['a path', vm('old', { disks: [two[0], { path: '/mnt/a' }] }), /cannot become \/mnt\/a/],
  ['too much memory', vm('old', { disks: two, memory: '8TiB' }), /No host can run/],
  ['too few hosts for a policy', vm('old', { disks: two, policy: 'mirror-3' }), /5 hosts/],
  ['an unknown policy', vm('new', { policy: 'gold' }), /"gold"/],
  ['an unknown bridge', vm('new', { nics: [{ bridge: 'br9' }] }), /no bridge br9/],
  ['a disk that fits nowhere', vm('new', { disks: [{ size: '60TiB' }] }), /disk0 needs/],
  ['a missing image', vm('new', { disks: [{ from: 'none.qcow2' }] }), /none\.qcow2/],
];

it('changes nothing if one definition is impossible', async () => {
  await apply([vm('old', { disks: two })]);
  const before = specs();
  for (const [what, definition, reason] of impossible) {
    const { status, err } = await apply([vm('fine'), definition]);
    expect({ what, status, err, specs: specs() }).toEqual({
      what,
      status: what === 'a missing image' ? 2 : 1,
      err: expect.stringMatching(new RegExp(`${reason.source}.*Nothing was changed`, 's')),
      specs: before,
    });
  }
});

it('plans new VMs together: their space and their MAC addresses', async () => {
  const freeBytes = Math.min(...host.manager.hosts().map((host) => host.diskFreeBytes));
  const disks = [{ sizeBytes: Math.floor((freeBytes * 0.6) / 4096) * 4096 }];
  const nics = [{ user: true, mac: '52:54:00:00:00:01' }];
  const large = { memoryBytes: 2 ** 27, disks, imports: true };
  const small = { memoryBytes: 2 ** 27, disks: [{ sizeBytes: 2 ** 20 }], nics };
  const definitions = [large, large, small, small].map((one, index) => ({
    ...one,
    name: `a${index}`,
  }));
  const plans = await host.manager.planVms(definitions);
  expect(plans.map(({ action, refusals }) => refusals[0]?.code ?? action)).toEqual([
    ...['create', 'no-capacity', 'create', 'name-in-use'],
  ]);
});

it('goes on after a failure, and does the rest the next time', async () => {
  mkdirSync(join(host.folder, 'vms'));
  for (const name of ['b1', 'b2'])
    writeFileSync(join(host.folder, `vms/${name}.yml`), stringify(vm(name)));
  const createVm = host.manager.createVm.bind(host.manager);
  host.manager.createVm = (request) =>
    request.name === 'b1'
      ? Promise.reject(new HoldfastError('unreachable', 'host-2 went down'))
      : createVm(request);
  const failed = await cli('apply', '-f', join(host.folder, 'vms'));
  expect(failed).toMatchObject({ status: 1, out: expect.stringContaining('1 created') });
  expect(failed.err).toContain('error: b1: host-2 went down');
  host.manager.createVm = createVm;
  const again = await cli('apply', '-f', join(host.folder, 'vms'));
  expect(again).toMatchObject({
    status: 0,
    out: expect.stringContaining('1 created, 0 updated, 1 unchanged'),
  });
});

it('does not overwrite what was changed after its plan', async () => {
  await apply([vm('old')]);
  const createVm = host.manager.createVm.bind(host.manager);
  host.manager.createVm = (request) =>
    host.manager.changeVm('old', { cpus: 3 }).then(() => createVm(request));
  const { status, err } = await apply([vm('new'), vm('old', { cpus: 2 })]);
  expect([status, host.manager.vm('old').spec.cpus]).toEqual([1, 3]);
  expect(err).toContain('VM old has changed since it was read');
});

async function outcome(vms: readonly object[], ...options: string[]) {
  const { status, out } = await apply(vms, '-o', 'json', ...options);
  return [status, JSON.parse(out).changed];
}

it('says whether it has changed anything, or would', async () => {
  for (const vms of [[vm('web')], [vm('web', { cpus: 2 })]]) {
    expect(await outcome(vms, '--dry-run')).toEqual([0, true]);
    expect(await outcome(vms)).toEqual([0, true]);
    expect(await outcome(vms, '--dry-run')).toEqual([0, false]);
    expect(await outcome(vms)).toEqual([0, false]);
  }
  const refused = [vm('fine'), vm('new', { policy: 'gold' })];
  expect(await outcome(refused, '--dry-run')).toEqual([1, false]);
  expect(await outcome(refused)).toEqual([1, false]);
});

it('says whether a run that failed has changed anything', async () => {
  await apply([vm('web', { disks: two })]);
  const fail = () => Promise.reject(new HoldfastError('unreachable', 'host-2 went down'));
  host.manager.createVm = fail;
  expect(await outcome([vm('new')])).toEqual([1, false]);
  expect(await outcome([vm('new'), vm('web', { disks: two, cpus: 2 })])).toEqual([1, true]);

  host.manager.setRequired = fail;
  const half = [vm('web', { disks: [two[0], { size: '1MiB', required: false }], cpus: 3 })];
  expect(await outcome(half)).toEqual([1, true]);
  expect(host.manager.vm('web').spec.cpus).toBe(3);
  expect(await outcome(half)).toEqual([1, false]);
});

it('leaves tasks that `task` lists, shows and waits for, but cannot cancel', async () => {
  await apply([vm('new')]);
  const { id } = JSON.parse((await cli('task', 'list', '-o', 'json')).out).tasks[0];
  expect((await cli('task', 'show', id)).out).toMatch(/^State +succeeded$/m);
  expect(await cli('task', 'wait', id)).toMatchObject({ status: 0, out: 'Create VM new: done.\n' });
  expect((await cli('task', 'cancel', id)).err).toContain('has already ended');
});

const guarded = (name: string, group: string) =>
  vm(name, { nics: [{ bridge: 'br0', firewall: { groups: [group] } }] });
const http = (...rules: string[]) => ({ firewallGroups: [{ name: 'http', rules }] });

it('writes firewall groups before the VMs that name them, and takes its own export', async () => {
  await apply([vm('old', { nics: [{ bridge: 'br0' }] })]);
  const rules = ['in allow TCP 80-80 # web', 'in drop from 2001:DB8::/32'];
  const files = [guarded('new', 'http'), { vms: [guarded('old', 'http')], ...http(...rules) }];
  expect((await apply(files, '--dry-run')).out).toContain('2 to create, 1 to update');
  expect((await apply([...files, guarded('bad', 'typo')])).status).toBe(1);
  expect(host.manager.firewall.list()).toEqual([]);
  expect(await apply(files)).toMatchObject({ status: 0 });
  expect(host.manager.firewall.show('http').vms).toHaveLength(2);
  expect((await apply(files)).out).toContain('0 created, 0 updated, 3 unchanged');
  expect((await apply([http(...rules.toReversed())])).out).toContain(
    'update\n  - 1: in allow tcp 80 # web\n  + 2: in allow tcp 80 # web\nUpdated',
  );
  const exported = host.file('http.yaml', (await host.run('firewall export http --for-apply')).out);
  expect(await host.json(`apply -f ${exported}`)).toMatchObject({
    changed: false,
    firewallGroups: [{ action: 'none' }],
  });
  expect((await host.run(`vm create -f ${exported}`)).err).toContain('only `holdfast apply`');
});

it('names the line of a bad firewall group, and skips the VMs of one that fails', async () => {
  const group = (keys: object) => ({ firewallGroups: [{ name: 'http', rules: [], ...keys }] });
  for (const [files, said] of [
    [[http('in allow', 'in allow tcp 9-1')], /yaml:5: .*expected a port/],
    [[http('in permit')], /yaml:4: .*a rule begins/],
    [[http(), http()], /yaml:6: .*duplicate firewall group http/],
    [[group({ rules: null })], /yaml:3: .*\[\] for none/],
    [[{ firewallgroup: [] }], /yaml:1: .*firewallGroups/],
    [[group({ project: 'typo' })], /yaml:2: firewall group http: .*no project typo/],
    [[group({ name: 'none' })], /yaml:2: firewall group none/],
  ] as const) {
    expect((await apply(files)).err).toMatch(said);
  }
  host.manager.firewall.create = () => Promise.reject(new HoldfastError('timeout', 'No answer'));
  const { status, out, err } = await apply([http(), guarded('web', 'http'), vm('db')]);
  expect([status, specs().length]).toEqual([1, 1]);
  expect(out).toContain('1 created, 0 updated, 0 unchanged, 2 failed');
  expect(err).toContain('web: It was skipped');
});

it('shows that a file lifts the removal lock as a destructive change', async () => {
  const { run, json, file } = host;
  const apply = (more: string) =>
    `apply -f ${file('db.yaml', `{name: db, memory: 96M, disks: [4M]${more}}`)}`;
  await run(apply(''));
  expect((await run(apply(', removalLock: true'))).out).not.toContain('destructive');
  expect((await json(`${apply('')} --dry-run`)).vms[0].differences).toEqual([
    { key: 'removalLock', from: true, to: false, destructive: true, loss: expect.any(String) },
  ]);
  expect((await run(apply(''))).out).toMatch(
    /update \(destructive\)\n {2}removalLock: true -> false \(destructive: .*1 updated \(1 destructive\)/s,
  );
});

it('leaves a VM the user data that an earlier release has accepted', async () => {
  const old = { cloudInit: { userData: '# by Ann\n#cloud-config\n' } };
  expect((await apply([vm('web', old)])).status).not.toBe(0);
  await apply([vm('web', { cloudInit })]);
  const { id } = await host.manager.showVm('web');
  const { catalog } = host.cluster.machines[0].host;
  await host.cluster.wait(catalog.changeSpec(id, (spec) => ({ ...spec, ...old })));
  expect((await apply([vm('web', { ...old, priority: 'high' })])).out).toContain('1 updated');
  expect(specs()).toMatchObject([old]);
});

it('sets and removes `unfenced`', async () => {
  const file = (keys = {}) => [vm('web', { disks: [{ path: '/dev/san/web', ...keys }] })];
  const unfenced = () => specs()[0]?.disks[0].unfenced;
  await apply(file({ unfenced: true }));
  expect(unfenced()).toBe(true);
  expect((await apply(file({ unfenced: true }))).out).toContain('1 unchanged');
  expect((await apply(file())).out).toContain('1 updated');
  expect(unfenced()).toBeUndefined();
  await apply(file({ unfenced: true }));
  expect(unfenced()).toBe(true);
  const { err } = await cli('disk', 'add', 'web', 'path=/dev/san/data');
  expect(err).toContain('warning: VM web will not restart by itself after a host failure');
});
