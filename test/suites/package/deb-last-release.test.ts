// The last release's `holdfast cluster update` takes three Debian machines to this release's package, under a guest that
// keeps a TCP connection. The steps build on each other.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { oldestLevel, supportedLevel, thisBuild } from '../../../src/model/feature-level.ts';
import { buildReleasePackage } from '../../e2e/support/releases.ts';
import { slowRequest } from '../../e2e/support/slow-request.ts';
import { type Container, Containers } from './support/containers.ts';
import { eventually, here, packageFile } from './support/machine.ts';

const containers = new Containers();
const hosts = ['alpha', 'beta', 'gamma'].map((name) => containers.define(name, 'bookworm'));
const [alpha, beta, gamma] = hosts as [Container, Container, Container];
const lone = containers.define('lone', 'bookworm');
const guest = '192.0.2.50';
let request: ChildProcess | undefined;

const onEach = (script: string) => Promise.all(hosts.map((host) => host.sh(script)));
const askGuest = async () =>
  JSON.parse(
    await containers.onSwitch(
      `${process.execPath} -e 'fetch("http://${guest}").then((r) => r.text()).then(console.log)'`,
    ),
  );
const untilGuestAnswers = () =>
  eventually('the guest answers', () => askGuest().then(Boolean, () => false));
const status = () =>
  gamma
    .json('cluster update status')
    .catch(() => alpha.json('cluster update status'))
    .catch(() => null);

beforeAll(async () => {
  copyFileSync(await buildReleasePackage('fb666b244', '0.8.0'), join(containers.shared, 'old.deb'));
  await here.sh(`cd ${containers.shared}; mkdir archive; cp ${packageFile} archive; cd archive
    dpkg-scanpackages . >Packages`);
  await containers.bootAll();
  await onEach(`apt-get install -y /mnt/old.deb; rm -f /etc/apt/sources.list.d/*
    echo 'deb [trusted=yes] file:/mnt/archive ./' >/etc/apt/sources.list`);
  await alpha.sh('holdfast cluster init');
  for (const host of [beta, gamma]) {
    const token = await alpha.sh('holdfast host token');
    await host.sh(`echo ${token} | holdfast host join --token-file -`);
  }
  for (const host of hosts) await host.relaxTimings(20);
  await alpha.untilHealthy(hosts.length);
  await alpha.sh(`holdfast vm create web --memory 128M --disk 64M --nic bridge=br0 --ip ${guest}/24
    holdfast vm start web --on alpha
    holdfast snapshot create web before`);
  await untilGuestAnswers();
});

afterAll(async () => {
  request?.kill('SIGKILL');
  await containers.removeAll();
});

it('updates every host, and the guest does not notice', async () => {
  expect(await onEach('holdfast --version')).toEqual(
    hosts.map(() => expect.stringContaining('0.8.0')),
  );
  const before = await askGuest();
  const client = ['netns', 'exec', containers.switch, process.execPath, '-e', slowRequest, guest];
  request = spawn('ip', client, { stdio: ['ignore', 'pipe', 'inherit'] });
  await once(request.stdout, 'data');
  const answer = text(request.stdout);

  await alpha.sh('holdfast cluster update --yes --no-wait');
  await expect
    .poll(async () => (await status())?.state, { timeout: 720_000, interval: 3000 })
    .toMatch(/done|failed/);
  expect(await status()).toMatchObject({ state: 'done', problem: null });
  expect(await beta.json('cluster upgrade status')).toMatchObject({
    hosts: hosts.map(() => ({ version: thisBuild.version })),
  });
  expect(await beta.sh('holdfast -o json events --type vm.paused,failover --since 1h')).toBe('');

  request.kill('SIGUSR2');
  const [, body] = (await answer).split('\r\n\r\n');
  expect(body, 'the connection has broken').toBeDefined();
  const { boot, counter } = JSON.parse(body);
  expect(boot).toBe(before.boot);
  expect(counter).toBeGreaterThan(before.counter);
});

it("has this release's features after `finish`, and the old one's data", async () => {
  await beta.sh('holdfast cluster upgrade finish');
  expect(await gamma.json('cluster upgrade status')).toMatchObject({ level: supportedLevel });
  await gamma.sh(`holdfast pool create dongle --usb
    holdfast vm set web --set-nic nic0,filter=ip`);
  const { counter } = await askGuest();

  // The guest checks its disk at a boot.
  await beta.sh('holdfast vm stop web --force; holdfast vm start web --on beta');
  await untilGuestAnswers();
  const after = await askGuest();
  expect(after.intact).toBe(true);
  expect(after.counterAtBoot).toBeGreaterThanOrEqual(counter);

  await beta.sh(
    'holdfast vm stop web --force; holdfast snapshot revert web before --yes; holdfast vm start web',
  );
  await untilGuestAnswers();
  const reverted = await askGuest();
  expect(reverted.intact).toBe(true);
  expect(reverted.counterAtBoot).toBeLessThan(counter);
});

it('replaces the daemon of a cluster below level 7 only once it is stopped', async () => {
  // Without its level files and its store, release 0.8.0 is at level 0.
  await lone.sh(`dpkg --install /mnt/old.deb; holdfast cluster init; systemctl stop holdfast
    cd /var/lib/holdfast/data; rm -r level.json* store/*; systemctl start holdfast`);
  await lone.untilHealthy(1);
  const pid = await lone.daemonPid();
  const install = 'dpkg --install /mnt/archive/holdfast.deb';

  const refused = await lone.run(install);
  expect(refused.status).toBe(1);
  expect(refused.err).toContain("this host's cluster is at feature level 0");
  expect(await lone.sh("dpkg-query -W -f '${Status} ${Version}' holdfast")).toBe(
    'install ok installed 0.8.0',
  );
  expect(await lone.daemonPid()).toBe(pid);

  await lone.sh(`systemctl stop holdfast; ${install}`);
  expect(await lone.daemonPid()).toBe(0);
  await lone.sh('holdfast host upgrade-data --yes; systemctl start holdfast');
  await lone.untilHealthy(1);
  expect(await lone.json('cluster upgrade status')).toMatchObject({
    level: oldestLevel,
    hosts: [{ version: thisBuild.version }],
  });
});
