// What `vm create` and `vm set` store for network cards, cloud-init and rules, from options and from files.

import { beforeEach, expect, it, vi } from 'vitest';
import type { Manager } from '../../../src/manager/api.ts';
import { type Served, served } from './served-cluster.ts';

const key =
  'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl a: "b" #c';
const create = ['vm', 'create', 'web', '--memory', '1GiB', '--disk', '1GiB'];
let host: Served;
beforeEach(async () => {
  host = await served();
});

const cli = (...args: string[]) => host.run(args);
const spec = (name = 'web') => host.manager.vm(name).spec;
const voters = () => host.manager.object('web/disk0').voters;

const expected = {
  nics: [
    { bridge: 'br0', vlan: 7, model: 'e1000e', mtu: 1400 },
    { user: true, restrict: true, forwards: [{ hostPort: 2222, guestPort: 22 }] },
  ],
  cloudInit: {
    sshKeys: [key],
    ip: { nic0: { address: '192.0.2.50/24', gateway: '192.0.2.1' }, nic1: 'dhcp' },
    userData: '#!/bin/sh\necho é\n',
  },
};

it('sends cards and cloud-init from options, with files as Windows saves them', async () => {
  const { status } = await cli(
    ...[...create, '--nic', 'bridge=br0,vlan=7,model=e1000e,mtu=1400'],
    ...['--nic', 'user,forward=2222:22,restrict=yes'],
    ...['--ssh-key', host.file('key.pub', Buffer.from(`\ufeff# mine\r\n${key}\r\n`, 'utf16le'))],
    ...['--ip', '192.0.2.50/24,gateway=192.0.2.1', '--ip', 'dhcp'],
    ...['--user-data', host.file('first-boot', '\ufeff#!/bin/sh\r\necho é\r\n')],
  );
  expect(status).toBe(0);
  expect(spec()).toMatchObject(expected);
});

it('sends the same from a VM file, whose paths are relative to it', async () => {
  host.file('key.pub', key);
  host.file('first-boot', expected.cloudInit.userData);
  const cloudInit = {
    sshKeyFiles: ['key.pub'],
    userDataFile: 'first-boot',
    ip: expected.cloudInit.ip,
  };
  const vm = {
    name: 'web',
    memory: '1GiB',
    disks: [{ size: '1GiB' }],
    nics: expected.nics,
    cloudInit,
  };
  expect((await cli('vm', 'create', '-f', host.file('vm.yaml', JSON.stringify(vm)))).status).toBe(
    0,
  );
  expect(spec()).toMatchObject(expected);
});

it.each([
  [['--nic', 'br0'], 'Expected bridge=NAME, private=NETWORK or user'],
  [['--nic', 'bridge=br0,queues=17'], 'queues=17: Expected a whole number from 1 to 16'],
  [['--nic', 'bridge=br0,vlan=5000'], 'vlan=5000: Expected a whole number from 1 to 4094'],
  [['--nic', 'bridge=br0,forward=1:2'], 'expected one of bridge=..'],
  [['--nic', 'bridge=br0,bridge=br1'], 'bridge is given twice'],
  [['--nic', 'user,forward=22'], 'HOSTPORT:GUESTPORT'],
  [['--ip', '192.0.2.50'], 'ADDRESS/PREFIX'],
  [['--boot', 'debian.iso'], '--cdrom FILE'],
  [['--disk', 'from=a.qcow2,sise=1GiB'], '"sise=1GiB": expected one of'],
  [['--disk', 'from=data.raw'], 'that one is empty'],
  [['--ssh-key', '-----BEGIN OPENSSH PRIVATE KEY-----'], 'is a private key'],
  [['--ssh-key', `${key}\nhello`], 'line 2: this is not an OpenSSH public key'],
  [['--user-data', '#cloud-config\npackages: [vim\n'], 'is not valid YAML'],
])('refuses %j', async ([option, value], refusal) => {
  const isFile = option === '--ssh-key' || option === '--user-data';
  const { status, err } = await cli(...create, option, isFile ? host.file('given', value) : value);
  expect(err).toContain(refusal);
  expect([status, host.manager.vms()]).toEqual([2, []]);
});

it('does not let a file name control the terminal', async () => {
  const { err } = await cli(...create, '--ssh-key', '\u001b[2Jkey');
  expect(err).toContain('\\u001b[2Jkey cannot be read');
});

it('sends all changes of `vm set` as one, and shows what is pending', async () => {
  await host.addVm('db');
  await host.runVm('web', 'host-1', { after: ['db'], nics: [{ user: true }] });
  const changeVm = vi.fn<Manager['changeVm']>(host.manager.changeVm.bind(host.manager));
  host.manager.changeVm = changeVm;
  const { out } = await cli(
    ...['vm', 'set', 'web', '--memory', '128MiB', '--protected', 'no', '--unset', 'after'],
    ...[
      '--nic',
      'nic1,bridge=br1',
      '--remove-nic',
      'nic0',
      '--affinity',
      'host-1,host-2,required=yes',
    ],
  );
  const change = {
    memoryBytes: 2 ** 27,
    protected: false,
    after: null,
    nics: { nic1: { bridge: 'br1' }, nic0: null },
    affinity: { hosts: ['host-1', 'host-2'], sites: [], required: true },
  };
  expect(changeVm.mock.calls).toEqual([['web', change]]);
  expect(out).toContain('\n  memory: 96MiB -> 128MiB\n');
});

const stored = { separate: 'front', readyWhen: 'heard', whenHung: 'leave' };
const vmFile = (keys: string) =>
  host.file('vm.yaml', `name: web\nmemory: 1GiB\ndisks: [{size: 1GiB}]\n${keys}\n`);

it('`vm create --anti-affinity --storage-hosts` sends the stored names', async () => {
  await cli(
    ...create,
    '--anti-affinity',
    'front',
    '--storage-hosts',
    'host-3',
    '--policy',
    'single',
  );
  expect([spec().separate, voters()]).toEqual(['front', ['host-3']]);
});

it.each([
  ['--anti-affinity', 'heartbeat', 'ignore'],
  ['--anti-affinity', 'heard', 'leave'],
])('`vm set %s` with %s and %s sends the stored names', async (group, ready, hung) => {
  await host.addVm('web');
  await cli('vm', 'set', 'web', group, 'front', '--ready-when', ready, '--when-hung', hung);
  expect(spec()).toMatchObject(stored);
  await cli('vm', 'set', 'web', '--unset', group.slice(2));
  expect(spec().separate).toBeUndefined();
});

it('options and files send the same placement rules', async () => {
  const rules = {
    separate: ['a', 'b,c'],
    separateRequired: true,
    together: 'g',
    maxRestarts: 0,
    affinity: {
      hosts: ['host-1', 'host-2'],
      ranks: { 'host-1': 2 },
      required: true,
      failback: true,
    },
  };
  const options = '--anti-affinity a --anti-affinity b,c --separate-required yes --together g';
  const more = '--max-restarts 0 --affinity host-1:2,host-2,failback=yes,required=yes';
  await cli(...create, ...`${options} ${more}`.split(' '));
  expect(spec()).toMatchObject(rules);
  await cli('vm', 'remove', 'web');
  const { separate: antiAffinity, ...others } = rules;
  const keys = Object.entries({ antiAffinity, ...others }).map(
    ([name, value]) => `${name}: ${JSON.stringify(value)}`,
  );
  await cli('vm', 'create', 'other', '-f', vmFile(keys.join('\n')));
  expect(spec('other')).toMatchObject(rules);
});

it.each([
  'host-1:',
  'host-1:x',
  'host-1:1001',
  'required=yes',
  'host-1,fallback=yes',
  'host-1,failback=maybe',
])('`--affinity %s` is refused', async (affinity) => {
  expect((await cli(...create, '--affinity', affinity)).err).toContain('--affinity');
  expect(host.manager.vms()).toEqual([]);
});

it.each([
  'antiAffinity: front\nstorageHosts: [host-3]\npolicy: single\nreadyWhen: heartbeat\nwhenHung: ignore',
  'antiAffinity: front\nstorageHosts: [host-3]\npolicy: single\nreadyWhen: heard\nwhenHung: leave',
])('a VM file with %j sends the stored names', async (keys) => {
  await cli('vm', 'create', '-f', vmFile(keys));
  expect([spec(), voters()]).toMatchObject([stored, ['host-3']]);
});

it('tells a file with a key of the API its own key, and suggests no name of the API', async () => {
  const { err } = await cli('vm', 'create', '-f', vmFile('separate: b\nhosts: [host-3]'));
  expect(err).toContain(':4: separate: unknown key, did you mean antiAffinity?');
  expect(err).toContain(':5: hosts: unknown key, did you mean storageHosts?');
  expect(host.manager.vms()).toEqual([]);
  const suggestions = [
    (await cli('vm', 'create', '-f', vmFile('typo: 1'))).err,
    (await cli('vm', 'create', '-f', vmFile('readyWhen: never'))).err,
    (await cli('vm', 'set', 'web', '--when-hung', 'never')).err,
    (await cli('vm', 'set', '--help')).out,
    (await cli('vm', 'create', '--help')).out,
  ].join('');
  expect(suggestions).toMatch(/antiAffinity.*heartbeat.*ignore.*--anti-affinity.*--storage-hosts/s);
  expect(suggestions).not.toMatch(/separate\b(?!-required|-by)|heard|leave(?! the disk)|--hosts/);
});
