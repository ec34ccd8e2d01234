// Changes of a VM's cloud-init settings and maxima, by `vm set` and by `apply`.

import { beforeEach, expect, it } from 'vitest';
import { stringify } from 'yaml';
import { type Served, served } from './served-cluster.ts';

const blob = (name: string) => `AAAA${name.repeat(10)}`;
const key = (name: string) => `ssh-ed25519 ${blob(name)} ${name}`;
const web = { name: 'web', memory: '96MiB', disks: ['1MiB'], nics: [{ user: true }] };

let host: Served;
const apply = (keys: object) =>
  host.run(['apply', '-f', host.file('web.yaml', stringify({ ...web, ...keys }))]);
const set = (...args: string[]) => host.run(['vm', 'set', 'web', ...args]);
const keyFile = (name: string) => host.file(`${name}.pub`, key(name));
const spec = () => host.manager.vm('web').spec;

beforeEach(async () => {
  host = await served();
  await apply({ cloudInit: { sshKeys: [key('bob')] } });
});

it('remembers removed keys, and makes a new instance only for new user data', async () => {
  await host.run(['vm', 'start', 'web']);
  const { out } = await set('--ssh-key', keyFile('alice'), '--ip', 'nic0,192.0.2.5/24');
  expect(out).toMatch(/Pending .*\n  cloud-init: 1 SSH key, nic0 192.0.2.5/);
  expect(spec().cloudInit).toEqual({
    sshKeys: [key('alice')],
    ip: { nic0: { address: '192.0.2.5/24' } },
    removedKeys: [blob('bob')],
  });
  expect((await set('--remove-ssh-key', keyFile('bob'))).err).toContain('no such key');
  expect((await set('--ip', 'nic1,dhcp')).err).toContain('no network card nic1');
  const data = host.file('data', '#!/bin/sh\n');
  await set('--user-data', data, '--add-ssh-key', keyFile('bob'));
  await set('--user-data', data, '--remove-ssh-key', keyFile('alice'));
  await set('--unset', 'user-data', '--ip', 'none');
  expect(spec().cloudInit).toEqual({
    sshKeys: [key('bob')],
    removedKeys: [blob('alice')],
    userDataRevision: 1,
  });
});

it('applies a file once, without printing its user data', async () => {
  const cloudInit = { ip: { nic0: 'dhcp' }, userData: '#cloud-config\npassword: secret\n' };
  const wanted = { cloudInit, maxCpus: 4, maxMemory: '1GiB' };
  const { out } = await apply(wanted);
  expect(out).toContain('maxMemory: none -> 1GiB');
  expect(out).not.toContain('secret');
  expect(spec()).toMatchObject({ cloudInit, maxCpus: 4, maxMemoryBytes: 2 ** 30 });
  expect((await apply(wanted)).out).toContain('1 unchanged');
  expect((await set('--memory', '2GiB')).err).toContain('maximum of 1GiB');
  expect((await set('--memory', '2GiB', '--unset', 'max-memory')).status).toBe(0);
});
