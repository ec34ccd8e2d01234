// The provider against a simulated cluster: what a plan refuses, and the cases that random histories do not have.

import { beforeEach, expect, it } from 'vitest';
import { hardDisks } from '../../../src/model/vm/vm.ts';
import { isDestruction } from '../../../src/terraform/run.ts';
import type { Values } from '../../../src/terraform/schema/values.ts';
import { remoteHost } from '../cli/access/remote-host.ts';
import type { Served } from '../cli/served-cluster.ts';
import { type Configuration, type PlanOptions, SimulatedTofu } from './simulated-tofu.ts';
import { mib } from './tools.ts';

const key =
  'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl me@example';
const small = { sizeBytes: mib };
let host: Served;
let tofu: SimulatedTofu;

beforeEach(async () => {
  ({ host } = await remoteHost({ isOff: true }));
  host.cluster.allowViolation('removed-by-user');
  tofu = new SimulatedTofu(host.socketPath);
});

const vm = (name: string, more: Values = {}): Configuration => ({
  [`holdfast_vm.${name}`]: {
    name,
    memoryBytes: 64 * mib,
    power: 'off',
    disks: { boot: small },
    ...more,
  },
});
const spec = (name: string) => host.manager.vm(name).spec;
const refusal = async (configuration: Configuration, options?: PlanOptions) =>
  (await tofu.plan(configuration, options)).errors;

async function apply(configuration: Configuration): Promise<void> {
  const plan = await tofu.plan(configuration);
  expect(plan.errors).toBe('');
  expect((await plan.apply()).errors).toBe('');
  expect(await tofu.plan(configuration)).toSatisfy(
    ({ errors, changes }) => errors + JSON.stringify(changes) === '{}',
  );
}

async function cli(line: string): Promise<string> {
  const { status, out, err } = await host.run(line);
  expect(status, err).toBe(0);
  return out;
}

it('refuses at the plan what would fail at the apply', async () => {
  await cli('vm create taken --memory 64MiB --disk 1MiB --disk 2MiB');
  await cli('project create shop');
  await apply(vm('web', { power: 'running' }));
  const web = (more: Values) => vm('web', { power: 'running', ...more });
  const wrong: [Configuration, string][] = [
    [vm('taken'), 'the id taken:LABEL=disk0,LABEL=disk1, where each LABEL'],
    [web({ name: 'taken' }), 'There is a VM named taken'],
    [{ ...vm('a'), ...vm('b', { name: 'a' }) }, 'Another resource has the same name'],
    [web({ cloudInit: { sshKeys: ['nonsense'] } }), 'OpenSSH public key'],
    [vm('new', { cloudInit: { userData: 'echo' } }), 'no header line'],
    [web({ nics: [{ bridge: 'br9' }] }), 'no bridge br9'],
    [web({ disks: { boot: small, more: { from: 'image:none' } } }), 'no image none'],
    [web({ disks: { boot: small, more: { ...small, bus: 'sata' } } }), 'while it runs'],
    [web({ disks: { boot: { sizeBytes: 60 * 2 ** 40 } } }), 'disk0 needs'],
    [web({ cdrom: { from: 'image:none' } }), 'no image none'],
    [web({ policy: 'gold' }), '"gold"'],
    [web({ project: 'none' }), 'no project none'],
    [web({ tpm: true }), 'off'],
    [vm('new', { clone: { from: 'none' } }), 'no VM none'],
    [vm('new', { clone: { from: 'taken' } }), 'Its source has 2 disks'],
    [vm('new', { clone: { from: 'taken' }, disks: { a: small, b: small } }), 'cannot shrink'],
    [{ 'holdfast_project.it': { name: 'shop' } }, 'import it with the id shop'],
    [{ 'holdfast_grant.it': { project: 'none', group: 'a', role: 'viewer' } }, 'no project none'],
  ];
  for (const [configuration, reason] of wrong) {
    expect(await refusal({ ...web({}), ...configuration })).toContain(reason);
  }
});

it('counts all VMs of a plan against a quota, and the quota that the plan sets', async () => {
  const shop = (cpus: number, ...names: string[]): Configuration => ({
    'holdfast_project.shop': { name: 'shop', quota: { cpus } },
    ...Object.assign({}, ...names.map((name) => vm(name, { project: 'shop' }))),
  });
  expect(await refusal(shop(1, 'a', 'b'))).toContain('2 of 1');
  const card = vm('a', { project: 'shop', nics: [{ bridge: 'br0' }] });
  expect(await refusal({ ...shop(2), ...card })).toContain('may not use the network br0');
  await apply(shop(2, 'a'));
  expect(await refusal(shop(2, 'a', 'b', 'c'))).toContain('3 of 2');
  await apply(shop(3, 'a', 'b', 'c'));
  expect(await refusal(shop(3, 'a', 'b', 'c'), { replace: 'holdfast_vm.a' })).toBe('');
  const renamed = { ...shop(3, 'a', 'b', 'c'), 'holdfast_project.shop': { name: 'store' } };
  expect(await refusal(renamed)).toContain('Project shop would be removed first');

  const sized = (name: string, cpus: number) => vm(name, { project: 'shop', cpus });
  await apply({ ...shop(3), ...vm('c', { project: '' }), ...sized('a', 1), ...sized('b', 2) });
  expect([spec('b').project, spec('c').project]).toEqual(['shop', undefined]);
  await apply({ ...shop(3), ...sized('b', 1), ...sized('a', 1) });
  const larger = { ...shop(3), ...sized('b', 1), ...sized('a', 2) };
  expect(await refusal(larger, { replace: 'holdfast_vm.a' })).toBe('');
});

it('takes text with its final newline, and a file with several keys', async () => {
  const other = key.replace('GKJl', 'GKJm');
  const text = { description: 'two\nlines\n', uuid: '3f2504e0-4f89-41d3-9a0c-0305e82c3301\n' };
  await apply(vm('web', { ...text, cloudInit: { sshKeys: [`${key}\r\n`] } }));
  await apply(vm('web', { ...text, cloudInit: { sshKeys: [`# ours\n${key}\n\n${other}\n`] } }));
  expect(spec('web')).toMatchObject({
    description: 'two\nlines\n',
    cloudInit: { sshKeys: [key, other] },
  });
});

it('resets each setting that is deleted', async () => {
  const settings = {
    ...{ description: 'a', tags: ['a'], checks: ['tcp:22'], checkIntervalMs: 5000, maxRestarts: 2 },
    ...{ separate: ['x'], separateRequired: true, together: 'y', affinity: { hosts: ['host-1'] } },
    ...{ topology: { cores: 2 }, bootOrder: ['disk'], watchdog: true, freeze: false, os: 'other' },
    disks: { boot: { ...small, serial: 's', bus: 'scsi', limits: { iops: 5 } } },
  };
  await apply(vm('web', { boot: 'disk' }));
  const { version: _, ...plain } = spec('web');
  await apply(vm('web', settings));
  expect(spec('web')).toMatchObject({ cpus: 2, separate: 'x', disks: [{ limits: { iops: 5 } }] });
  await apply(vm('web'));
  expect(spec('web')).toMatchObject(plain);
  for (const name of Object.keys(settings).filter((it) => it !== 'disks')) {
    expect([name, (spec('web') as Values)[name] || undefined]).toEqual([name, undefined]);
  }
});

it('gives a disk the limits of its policy, and then those of the next one', async () => {
  const limited = (iops: number) => ({
    [`holdfast_storage_policy.slow${iops}`]: {
      name: `slow${iops}`,
      failuresToTolerate: 1,
      limits: { iops },
    },
    ...vm('web', { policy: `slow${iops}` }),
  });
  await apply(limited(5));
  expect(spec('web').disks).toMatchObject([{ policy: { limits: { iops: 5 } } }]);
  await apply(limited(9));
  expect(spec('web').disks).toMatchObject([{ policy: { limits: { iops: 9 } } }]);
});

it('keeps an address with its card, and unplugs only the card whose block is deleted', async () => {
  const [wan, lan] = [{ bridge: 'br0' }, { bridge: 'br1', label: 'lan' }];
  const cloudInit = { ip: { lan: { address: '192.0.2.5/24' } } };
  await apply(vm('web', { nics: [wan, lan], cloudInit }));
  const [, second] = spec('web').nics!;
  const next = vm('web', { nics: [lan], cloudInit });
  expect((await tofu.plan(next)).warnings).toContain('This plan removes nic0 of VM web');
  await apply(next);
  expect(spec('web')).toMatchObject({
    nics: [second],
    cloudInit: { ip: { nic1: cloudInit.ip.lan } },
  });
});

it('destroys no disk that a saved plan has not seen', async () => {
  await apply(vm('web', { disks: { boot: small, data: small } }));
  const [removal, destruction] = [
    await tofu.plan(vm('web')),
    await tofu.plan({}, { destroy: true }),
  ];
  await cli('disk remove web/disk1 --yes');
  await cli('disk add web size=1MiB,label=data');
  for (const plan of [removal, destruction]) {
    expect((await plan.apply()).errors).toContain('Disk "data" has changed since the plan');
  }
  expect(spec('web').disks).toHaveLength(2);
});

it('keeps a label with its data through a relabelling and a revert', async () => {
  const both = vm('db', { disks: { boot: small, data: small } });
  await apply(both);
  await cli('snapshot create db before');
  await cli('disk remove db/disk1 --yes');
  await cli('disk set db/disk0 --label data');
  await cli('snapshot revert db before --yes');
  expect(hardDisks(spec('db').disks).map(({ label }) => label)).toEqual([undefined, 'data']);
  await cli('vm clone db copy');
  expect((await tofu.plan(both)).changes).toEqual({});
});

it('follows a label that was changed by hand, and never destroys its disk for that', async () => {
  const labelled = (label: string) => vm('db', { disks: { boot: small, [label]: small } });
  await apply(labelled('data'));
  await cli('disk set db/disk1 --label pg');
  expect(await refusal(labelled('data'))).toContain('Disk "data" of VM db has the label "pg" now');
  expect(await tofu.plan(labelled('pg'))).toSatisfy(
    ({ changes }) => Object.keys(changes).length === 0,
  );
  await (await tofu.plan(labelled('pg'))).apply();
  expect(await refusal(labelled('data'))).toContain('has the label "pg" now');
});

it('gives a new card no address that a removed one has left', async () => {
  const cloudInit = { ip: { nic0: { address: '192.0.2.5/24' } } };
  await apply(vm('web', { nics: [{ bridge: 'br0' }], cloudInit }));
  await cli('vm set web --remove-nic nic0');
  await apply(vm('web', { nics: [{ bridge: 'br1' }], cloudInit: {} }));
  expect(spec('web').cloudInit?.ip).toBeUndefined();
});

it("finds a clone's cards by label and network, and keeps what it has inherited through an import", async () => {
  await cli(
    'vm create base --memory 64MiB --max-memory 128MiB --boot disk --disk size=1MiB,serial=s --nic bridge=br0,label=lan --nic bridge=br1,label=wan --boot-order nic0,nic1 --description golden',
  );
  const web = (more = {}) =>
    vm('web', { clone: { from: 'base' }, nics: [{ bridge: 'br1' }], ...more });
  expect(await refusal(web({ memoryBytes: 256 * mib }))).toContain('maximum of 128MiB');
  expect(await refusal(web({ cpus: 200 }))).toContain('No host');
  await apply(web());
  const { version: _, ...cloned } = spec('web');
  expect(cloned).toMatchObject({ nics: [{ name: 'nic1', label: 'wan' }], bootOrder: ['nic1'] });
  await tofu.import('holdfast_vm.web', 'web');
  await apply(web());
  expect(spec('web')).toMatchObject({ ...cloned, description: 'golden', disks: [{ serial: 's' }] });
});

it('counts a new disk against the quota before the old one is gone', async () => {
  const shop = { 'holdfast_project.shop': { name: 'shop', quota: { diskBytes: 2 * mib } } };
  const withDisk = (label: string) => ({
    ...shop,
    ...vm('db', { project: 'shop', disks: { boot: small, [label]: small } }),
  });
  await apply(withDisk('old'));
  expect(await refusal(withDisk('new'))).toContain('quota');
});

it('renames a VM that another starts after', async () => {
  const named = (name: string) => ({ ...vm('db', { name }), ...vm('web', { after: [name] }) });
  await apply(named('db'));
  await apply(named('pg'));
  expect(spec('web').after).toEqual(['pg']);
});

it('imports a VM by the labels that it has, and refuses a list that would swap them', async () => {
  await apply(vm('db', { disks: { boot: small, data: small } }));
  const three = vm('db', { disks: { boot: small, cache: small, data: small } });
  await apply(three);
  await tofu.forget('holdfast_vm.db');
  expect(await refusal(three)).toContain('import that VM with the id db.');
  const adopt = async (id: string) => (await tofu.import('holdfast_vm.db', id)).errors;
  expect(await adopt('db:boot,cache,data')).toContain('"cache" is that of disk2, not disk1');
  expect(await adopt('db')).toBe('');
  expect(tofu.values('holdfast_vm.db')).toMatchObject({ disks: { data: { name: 'disk1' } } });
  expect(await adopt('db:boot=disk0,cache=disk2,data=disk1')).toBe('');
  expect((await tofu.plan(three)).changes).toEqual({});

  expect(await adopt('db:data=disk2,cache=disk1,root=disk0')).toBe('');
  await apply(vm('db', { description: 'a', disks: { root: small, cache: small, data: small } }));
  expect(spec('db').disks.map(({ label }) => label)).toEqual(['root', 'cache', 'data']);
});

it('locks a VM and its disks against removal, but not its clones', async () => {
  const disks = { boot: small, data: small };
  await apply(vm('db'));
  await cli('snapshot create db early');
  await apply(vm('db', { disks, removalLock: true }));
  const locked = 'VM db is locked against removal';
  expect(await refusal({})).toContain(locked);
  expect(await refusal(vm('db', { removalLock: true }))).toContain(locked);
  expect(await refusal(vm('db', { disks }), { replace: 'holdfast_vm.db' })).toContain(locked);
  for (const line of [
    'vm remove db --yes',
    'disk remove db/disk1 --yes',
    'snapshot revert db early --yes',
  ]) {
    expect((await host.run(line)).err).toMatch(
      /locked against removal.*vm set db --removal-lock no/s,
    );
  }
  await cli('vm clone db copy');
  await cli('vm remove copy --yes');
  expect(await refusal(vm('db'))).toContain(locked);
  await apply(vm('db', { disks }));
  await apply(vm('db', { removalLock: true }));
  await apply(vm('db'));
  await apply({});
  expect(host.manager.vms()).toEqual([]);
});

it('makes a clone into what its configuration says, and leaves it the rest', async () => {
  await cli(
    'vm create base --memory 96MiB --cpus 2 --os windows --disk size=1MiB,bus=sata --disk size=2MiB,label=data --nic bridge=br0 --tags golden --template',
  );
  const disks = { data: { sizeBytes: 3 * mib }, boot: {}, log: small };
  const nics = [{ bridge: 'br1', label: 'lan' }, { bridge: 'br0' }];
  const cloudInit = { sshKeys: [key], ip: { lan: { address: '192.0.2.5/24' } } };
  const web = vm('web', { clone: { from: 'base' }, disks, nics, cloudInit, power: 'running' });
  await apply(web);
  expect(host.manager.vm('web')).toMatchObject({ power: 'running' });
  expect(spec('web')).toMatchObject({
    ...{ cpus: 2, memoryBytes: 64 * mib, os: 'windows', tags: ['golden'], nics: nics.toReversed() },
    cloudInit: { sshKeys: [key], ip: { nic1: cloudInit.ip.lan } },
    disks: [
      { label: 'boot', bus: 'sata' },
      { label: 'data', sizeBytes: 3 * mib },
      { label: 'log' },
    ],
  });
  expect(spec('web').template).toBeUndefined();

  const plan = await tofu.plan({
    ...web,
    ...vm('bad', { clone: { from: 'base' }, disks, boot: 'disk', bootOrder: ['net'] }),
  });
  expect((await plan.apply()).errors).toContain('no network card');
  expect(host.manager.vms().map(({ name }) => name)).toEqual(['base', 'web']);
});

it('grants, changes, imports and revokes a role', async () => {
  const grant = (role: string): Configuration => ({
    'holdfast_project.shop': { name: 'shop' },
    'holdfast_grant.ops': { project: 'shop', group: '/eu/ops', role },
  });
  const grants = () => host.manager.projects.show('shop').grants;
  await apply(grant('viewer'));
  await apply(grant('operator'));
  expect(grants()).toEqual([{ kind: 'group', name: '/eu/ops', role: 'operator' }]);
  await tofu.forget('holdfast_grant.ops');
  expect(await refusal(grant('viewer'))).toContain('import it with the id shop/group//eu/ops');
  await tofu.import('holdfast_grant.ops', 'shop/group//eu/ops');
  expect((await tofu.plan(grant('operator'))).changes).toEqual({});
  await apply({ 'holdfast_project.shop': { name: 'shop' } });
  expect(grants()).toEqual([]);
});

it.each([
  ['destroy -auto-approve', {}, true],
  ['-chdir=a plan -destroy', {}, true],
  ['apply', { TF_CLI_ARGS_apply: '-no-color -destroy' }, true],
  ['plan -out destroy', { TF_CLI_ARGS_apply: '-destroy' }, false],
  ['apply -destroy=false', {}, false],
])('knows whether `tofu %s` destroys', (line, env, expected) => {
  expect(isDestruction(line.split(' '), env)).toBe(expected);
});

it('keeps `full` of a clone and of a disk, which only the creation reads', async () => {
  await cli('vm create debian --memory 64MiB --disk 1MiB --template');
  const disks = { boot: small, data: { ...small, full: true } };
  await apply(vm('web', { clone: { from: 'debian', full: true }, disks }));
  expect(hardDisks(spec('web').disks)).toHaveLength(2);
});
