// `holdfast inventory` through a real API server. test/suites/ansible gives its output to Ansible.

import { expect, it } from 'vitest';
import { sshAddress } from '../../../src/cli/inventory/ssh-address.ts';
import { password } from './access/remote-host.ts';
import { twoProjects } from './projects/two-projects.ts';
import { runCaptured } from './run-cli.ts';
import { served } from './served-cluster.ts';

const staticIp = (address: string, nic = 'nic0') => ({ ip: { [nic]: { address } } });

it('groups the VMs, and gives their variables', async () => {
  const { run, json, addVm, runVm } = await twoProjects();
  expect(await json('inventory')).toEqual({ holdfast_vms: { hosts: [] }, _meta: { hostvars: {} } });
  await run('project create web-shop --networks br0');
  await runVm('web', 'host-2', {
    project: 'web-shop',
    tags: ['env=prod', 'env:prod'],
    description: '{{ 6 * 7 }}',
    nics: [{ bridge: 'br0' }],
    cloudInit: staticIp('192.0.2.50/24'),
  });
  await addVm('db', { tags: ['env=prod'] });
  await addVm('golden', { template: true });
  await addVm('localhost');
  await addVm('tag_web');

  const { out, err } = await run('inventory --list');
  const { _meta, ...groups } = JSON.parse(out);
  expect(err.match(/\S+(?= is left out)/g)).toEqual(['localhost', 'tag_web']);
  expect(groups).toEqual({
    holdfast_vms: { hosts: ['db', 'web'] },
    tag_env_prod: { hosts: ['db', 'web'] },
    project_web_shop: { hosts: ['web'] },
    host_host_2: { hosts: ['web'] },
    power_running: { hosts: ['web'] },
    power_off: { hosts: ['db'] },
    no_address: { hosts: ['db'] },
  });
  expect(Object.keys(_meta.hostvars)).toEqual(['db', 'web']);
  expect(_meta.hostvars.db.ansible_host).toBe('no-address.invalid');
  expect(_meta.hostvars.web).toEqual({
    ansible_host: '192.0.2.50',
    holdfast_id: (await json('vm show web')).id,
    holdfast_power: 'running',
    holdfast_host: 'host-2',
    holdfast_project: 'web-shop',
    holdfast_tags: expect.arrayContaining(['env=prod', 'env:prod']),
    holdfast_addresses: [],
    holdfast_description: { __ansible_unsafe: '{{ 6 * 7 }}' },
  });
  expect(JSON.parse((await run('inventory --host web')).out)).toEqual(_meta.hostvars.web);
  expect(await run('inventory --host wbe')).toMatchObject({
    status: 1,
    err: expect.stringContaining('wbe'),
  });
  expect((await run('inventory --list --host web')).status).toBe(2);
});

it('marks text as unsafe that a host should never have sent', async () => {
  const { json, manager, addVm } = await served();
  const vm = await addVm('web', { nics: [{ bridge: 'br0' }] });
  const text = '{{ 6 * 7 }}';
  manager.listVms = async () => [{ ...vm, addresses: [text], spec: { ...vm.spec, tags: [text] } }];
  expect(await json('inventory')).toMatchObject({
    tag____6___7___: { hosts: ['web'] },
    _meta: {
      hostvars: {
        web: {
          ansible_host: 'no-address.invalid',
          holdfast_tags: [{ __ansible_unsafe: text }],
          holdfast_addresses: [{ __ansible_unsafe: text }],
        },
      },
    },
  });
});

it("shows a member only the project's VMs, and no port on a host's loopback", async () => {
  const { run, addVm, runVm, json, url, folder, file } = await twoProjects();
  await run('project set shop --networks user');
  const nics = [{ user: true, forwards: [{ hostPort: 2222, guestPort: 22 }] }];
  await runVm('web', 'host-1', { project: 'shop', nics });
  await addVm('secret-db', { project: 'secret-team', tags: ['secret'] });
  expect(await json('inventory --host web')).toMatchObject({
    ansible_host: '127.0.0.1',
    ansible_port: 2222,
  });

  const asAnn = (line: string) => runCaptured(line.split(' '), { env: { HOME: folder } });
  const { fingerprint } = await json('cluster remote-access status');
  const credentials = `--user ann --password-file ${file('password', password)}`;
  await asAnn(`login ${url} --fingerprint ${fingerprint} ${credentials}`);
  const { out } = await asAnn('inventory');
  expect(JSON.parse(out)).toMatchObject({
    project_shop: { hosts: ['web'] },
    no_address: { hosts: ['web'] },
  });
  expect(out).not.toContain('secret');
});

const bridge = { bridge: 'br0' };
const user = (...forwards: object[]) => ({
  user: true,
  forwards: forwards.map((one) => ({ hostPort: 2222, guestPort: 22, ...one })),
});
const reported = ['192.0.2.9'];
const configured = staticIp('192.0.2.50/24');
const newSeed = [{ field: 'cloudInitRevision', active: 1 }];
const useless = ['127.0.0.2', '169.254.1.1', '224.0.0.1', '::1', '::ffff:127.0.0.1', 'fe80::1'];

it.each<[string, object, string | null]>([
  ['a static address', { cloudInit: configured, addresses: reported }, '192.0.2.50'],
  ['a static IPv6 address', { cloudInit: staticIp('2001:db8::5/64') }, '2001:db8::5'],
  ['DHCP', { cloudInit: { ip: { nic0: 'dhcp' } }, addresses: reported }, '192.0.2.9'],
  [
    'addresses that lead elsewhere',
    { cloudInit: staticIp('127.0.0.1/8'), addresses: useless },
    null,
  ],
  [
    'a pending address',
    { cloudInit: configured, addresses: reported, pending: newSeed },
    '192.0.2.9',
  ],
  [
    'another pending change of cloud-init',
    { cloudInit: configured, addresses: [...reported, '192.0.2.50'], pending: newSeed },
    '192.0.2.50',
  ],
  ['a pending card', { cloudInit: configured, pending: [{ field: 'nics', active: null }] }, null],
  ['only user networking', { nics: [user()], cloudInit: configured, addresses: reported }, null],
  [
    'user networking and a bridge',
    { nics: [user({}), bridge], addresses: ['10.0.2.15', 'fec0::5', '10.0.3.7'] },
    '10.0.3.7',
  ],
  ['a port on this machine', { nics: [user({})], host: 'here' }, '127.0.0.1 2222'],
  ["a port on another host's loopback", { nics: [user({})] }, null],
  ['a port on all addresses', { nics: [user({}, { hostAddress: '0.0.0.0' })] }, 'h2 2222'],
  ['a port on one address', { nics: [user({ hostAddress: '192.0.2.2' })] }, '192.0.2.2 2222'],
  ['a port, and no power', { nics: [user({ hostAddress: '0.0.0.0' })], host: null }, null],
  ['other ports', { nics: [user({ protocol: 'udp' }, { guestPort: 80 })], host: 'here' }, null],
])('chooses the address of a VM with %s', (_what, given, expected) => {
  const { nics, cloudInit, ...vm } = { nics: [bridge], cloudInit: undefined, ...given };
  const spec = { nics: nics.map((nic, index) => ({ name: `nic${index}`, ...nic })), cloudInit };
  const chosen = sshAddress({ host: 'h2', addresses: [], pending: [], spec, ...vm }, 'here');
  expect(chosen && Object.values(chosen).join(' ')).toBe(expected);
});
