// `holdfast cluster update` takes three Debian machines through apt's upgrade and a reboot, under a guest that keeps a
// TCP connection. The steps build on each other.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { HostSoftwareReply, UpdateReply } from '../../../src/schema/cluster/update.ts';
import { slowRequest } from '../../e2e/support/slow-request.ts';
import { type Container, Containers } from './support/containers.ts';
import { eventually, here, packageFile } from './support/machine.ts';

const containers = new Containers();
const hosts = ['alpha', 'beta', 'gamma'].map((name) => containers.define(name, 'bookworm'));
const [alpha, beta, gamma] = hosts as [Container, Container, Container];
const guest = '192.0.2.50';
let request: ChildProcess | undefined;

/** An archive with a higher version, which also brings a file that looks like a new kernel. */
const publishNextPackage = () =>
  here.sh(`cd ${containers.shared}
    dpkg-deb --raw-extract holdfast.deb next
    sed -i 's/^Version: .*/&+next/' next/DEBIAN/control
    mkdir next/boot archive
    touch next/boot/vmlinuz-next
    dpkg-deb -Znone --build next archive/next.deb
    cd archive
    dpkg-scanpackages . >Packages`);

const onEach = (script: string) => Promise.all(hosts.map((host) => host.sh(script)));
const bootIds = () => onEach('cat /proc/sys/kernel/random/boot_id');
const askGuest = () =>
  containers.onSwitch(
    `${process.execPath} -e 'fetch("http://${guest}").then((r) => r.text()).then(console.log)'`,
  );

/** Asks any host that is up. */
async function status(): Promise<(UpdateReply & { software: HostSoftwareReply[] }) | null> {
  for (const host of [gamma, alpha]) {
    const found = await host.json('cluster update status').catch(() => null);
    if (found !== null) return found;
  }
  return null;
}

beforeAll(async () => {
  copyFileSync(packageFile, join(containers.shared, 'holdfast.deb'));
  await containers.bootAll();
  await Promise.all([publishNextPackage(), onEach('apt-get install -y /mnt/holdfast.deb')]);
  await alpha.sh('holdfast cluster init');
  for (const host of [beta, gamma]) {
    const token = await alpha.sh('holdfast host token');
    await host.sh(`echo ${token} | holdfast host join --token-file -`);
  }
  for (const host of hosts) await host.relaxTimings(20);
  await alpha.untilHealthy(hosts.length);
  // Copies QEMU up into the overlay, so that its replacement shows.
  await alpha.sh(`touch /usr/bin/qemu-system-x86_64
    holdfast vm create web --memory 128M --disk 64M --nic bridge=br0 --ip ${guest}/24
    holdfast vm start web --on alpha`);
  await eventually('the guest answers', () => askGuest().then(Boolean, () => false));
});

afterAll(async () => {
  request?.kill('SIGKILL');
  await containers.removeAll();
});

it('shows the guests that run a replaced QEMU', async () => {
  const clean = { answered: true, rebootReason: null, oldGuests: [] };
  expect((await status()).software).toMatchObject([clean, clean, clean]);
  await alpha.sh('cd /usr/bin; cp qemu-system-x86_64 new; mv new qemu-system-x86_64');
  expect(await beta.sh('holdfast cluster update status')).toMatch(/alpha .*old code: web\n/);
});

it('stops at the first host whose apt fails, and says why', async () => {
  await onEach(`rm -f /etc/apt/sources.list.d/*
    echo 'deb [trusted=yes] file:/mnt/missing ./' >/etc/apt/sources.list`);
  const before = await bootIds();
  const ran = await gamma.run('holdfast cluster update --yes --hosts beta,gamma');
  expect(ran).toMatchObject({ status: 1, out: expect.stringMatching(/beta .*status 100/) });
  expect(await alpha.sh('holdfast cluster update log beta')).toContain('/mnt/missing');
  expect(await gamma.sh('holdfast cluster update log gamma')).toBe('');
  expect(await alpha.sh('holdfast cluster update cancel')).toContain('maintenance off beta');
  await alpha.sh('holdfast host maintenance off beta');
  expect(await bootIds()).toEqual(before);
});

it('upgrades and reboots every host, also the one that was asked, and the guest does not notice', async () => {
  await onEach(`echo 'deb [trusted=yes] file:/mnt/archive ./' >/etc/apt/sources.list`);
  // Two hosts get the package from the archive, and one through the example's script.
  await gamma.sh(`: >/etc/apt/sources.list
    cp /mnt/archive/next.deb /root/holdfast.deb
    install -m 700 /usr/share/doc/holdfast/examples/update/update.sh /var/lib/holdfast/`);
  const before = { boots: await bootIds(), guest: JSON.parse(await askGuest()) };
  const client = ['netns', 'exec', containers.switch, process.execPath, '-e', slowRequest, guest];
  request = spawn('ip', client, { stdio: ['ignore', 'pipe', 'inherit'] });
  await once(request.stdout, 'data');
  const answer = text(request.stdout);

  await alpha.sh('holdfast cluster update --yes --no-wait --hosts alpha,beta,gamma');
  await expect
    .poll(async () => (await status())?.state, { timeout: 720_000, interval: 3000 })
    .toMatch(/done|failed/);

  const rebooted = { step: 'done', hasRebooted: true };
  const clean = { rebootReason: null, oldGuests: [] };
  expect(await status()).toMatchObject({
    problem: null,
    hosts: [rebooted, rebooted, rebooted],
    software: [clean, clean, clean],
  });
  expect((await bootIds()).filter((id) => before.boots.includes(id))).toEqual([]);
  expect(await onEach('dpkg-query -W holdfast | grep -c +next')).toEqual(['1', '1', '1']);
  expect(hosts.map((host) => host.guestPids().length)).toEqual([1, 0, 0]);
  expect(await beta.sh('holdfast -o json events --type vm.paused,failover --since 1h')).toBe('');

  request.kill('SIGUSR2');
  const [, body] = (await answer).split('\r\n\r\n');
  expect(body, 'the connection has broken').toBeDefined();
  const { boot, counter } = JSON.parse(body);
  expect(boot).toBe(before.guest.boot);
  expect(counter).toBeGreaterThan(before.guest.counter);

  // The guest checks its disk at a boot.
  await beta.sh('holdfast vm stop web --force; holdfast vm start web --on beta');
  await eventually('the guest answers', () => askGuest().then(Boolean, () => false));
  const after = JSON.parse(await askGuest());
  expect(after.intact).toBe(true);
  expect(after.counterAtBoot).toBeGreaterThanOrEqual(counter);
});
