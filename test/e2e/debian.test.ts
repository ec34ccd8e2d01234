// A real Debian server, from its import over a migration to the death of its host, with the commands that a user types.
// It needs the image of `make debian-image`. Everything that talks to the guest runs in the namespace of the lab's client.

import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { expect, test } from 'vitest';
import { run } from '../../src/lab/program.ts';
import { bridgedLab } from './support/bridged-lab.ts';
import {
  address,
  image,
  MINUTE_MS,
  patiently,
  showConsolesOnFailure,
  sshCommand,
} from './support/debian-guest.ts';

/** Commits rows as fast as it can, and prints each id after its commit. */
const writer = `{
  echo 'PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL; CREATE TABLE r(id INTEGER PRIMARY KEY, padding BLOB);'
  yes 'INSERT INTO r(padding) VALUES(randomblob(500)); SELECT last_insert_rowid();'
} | stdbuf -oL sqlite3 -bail rows.db`;

/** What cloud-init sets up once per instance; the semaphore holds the time at which it did. */
const identity = `hostname; ls /var/lib/cloud/instances
  sudo cat /var/lib/cloud/instance/sem/config_ssh /etc/ssh/ssh_host_ed25519_key.pub`;

test('a Debian server survives its host with its address, its host key and every committed row', {
  timeout: 20 * MINUTE_MS,
}, async ({ signal, onTestFinished }) => {
  expect(existsSync(image), 'run `make debian-image` first').toBe(true);
  const lab = await bridgedLab(signal);
  const { folder, cluster } = lab;
  const show = async (via) =>
    JSON.parse(await lab.holdfast(via, '--output', 'json', 'vm', 'show', 'web'));
  const ssh = (script, checking = 'yes') => lab.onClient(...sshCommand(folder, checking, script));
  const service = async () => {
    const get = `fetch('http://${address}/').then((reply) => reply.text()).then(console.log)`;
    return JSON.parse(await lab.onClient(process.execPath, '-e', get));
  };
  const noTaps = { h1: [], h2: [], h3: [] };

  const [any] = cluster.hosts;
  await run(['ssh-keygen', '-q', '-t', 'ed25519', '-N', '', '-f', join(folder, 'key')]);
  await lab.holdfast(
    any,
    ...['vm', 'create', 'web', '--memory', '512MiB', '--cpus', '1'],
    ...['--disk', `from=${image},size=2GiB`, '--nic', 'bridge=br0'],
    ...['--ssh-key', join(folder, 'key.pub'), '--ip', `${address}/24,gateway=192.0.2.1`],
  );
  onTestFinished(showConsolesOnFailure(lab, (await show(any)).id));
  await lab.holdfast(any, 'vm', 'start', 'web');

  // The first boot: cloud-init applies key, address and host name.
  await expect.poll(() => ssh('hostname', 'accept-new'), patiently).toBe('web\n');
  expect(await ssh('ip route show default')).toMatch(/^default via 192\.0\.2\.1 /);
  const rootBytes = Number(await ssh('findmnt --bytes --noheadings --output SIZE /'));
  expect(rootBytes).toBeGreaterThan(1.5 * 2 ** 30);
  await expect
    .poll(() => show(any), patiently)
    .toMatchObject({ addresses: [address], protection: { status: 'protected' } });
  expect(await lab.holdfast(any, 'vm', 'show', 'web')).toMatch(/^Addresses:? +192\.0\.2\.50$/m);
  const identityBefore = await ssh(identity);
  const serviceBefore = await service();
  const survivor = cluster.host((await show(any)).host);
  const victim = cluster.hosts.find((host) => host !== survivor);
  expect(await lab.taps()).toEqual({ ...noTaps, [survivor.name]: ['br0'] });

  // It migrates in the middle of the commits. The SSH session, the guest agent and the consoles continue.
  const session = lab.spawnOnClient(...sshCommand(folder, 'yes', writer));
  const sessionEnded = once(session, 'close');
  let committed = 0;
  createInterface(session.stdout).on('line', (line) => (committed = Number(line) || committed));
  await expect.poll(() => committed, { ...patiently, interval: 50 }).toBeGreaterThan(200);
  await lab.holdfast(any, 'vm', 'migrate', 'web', '--to', victim.name);
  const atArrival = committed;
  await expect.poll(() => committed, patiently).toBeGreaterThan(atArrival + 200);
  await expect.poll(() => lab.taps(), patiently).toEqual({ ...noTaps, [victim.name]: ['br0'] });
  await ssh('sudo ip address add 192.0.2.51/24 dev eth0; echo arrived | sudo tee /dev/ttyS0');
  await expect
    .poll(() => show(any), patiently)
    .toMatchObject({ addresses: [address, '192.0.2.51'] });
  expect(await lab.holdfast(any, 'vm', 'logs', 'web')).toContain('arrived');
  await lab.holdfast(any, 'vm', 'screenshot', 'web', join(folder, 'screen.png'));

  // Its new host dies while the commits go on.
  expect(session.exitCode).toBeNull();
  await victim.crash();

  // Strict checking: SSH works only if the host key is the same.
  await expect.poll(() => ssh('hostname'), patiently).toBe('web\n');
  session.kill('SIGKILL');
  await sessionEnded;
  expect(await ssh(identity)).toBe(identityBefore);
  const query = `SELECT count(*) FROM r WHERE id <= ${committed}; PRAGMA integrity_check`;
  expect(await ssh(`sqlite3 rows.db '${query}'`)).toBe(`${committed}\nok\n`);

  const serviceAfter = await service();
  expect(serviceAfter.boot).not.toBe(serviceBefore.boot);
  expect(serviceAfter.counterAtBoot).toBeGreaterThanOrEqual(serviceBefore.counter);
  expect(serviceAfter.intact).toBe(true);

  await expect.poll(() => show(survivor), patiently).toMatchObject({ addresses: [address] });
  const { host } = await show(survivor);
  expect(host).not.toBe(victim.name);
  expect(await lab.taps()).toEqual({ ...noTaps, [host]: ['br0'] });

  await lab.holdfast(survivor, 'vm', 'stop', 'web', '--force');
  await expect.poll(() => lab.taps(), patiently).toEqual(noTaps);
  expect(lab.daemonExits).toEqual([]);
});
