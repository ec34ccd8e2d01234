// A cluster in the middle of its upgrade from Debian 12 to 13: guests migrate between QEMU 7.2 and 10.

import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { type Container, Containers } from './support/containers.ts';
import { eventually, packageFile } from './support/machine.ts';

const containers = new Containers();
const old = containers.define('old', 'bookworm');
const new1 = containers.define('new1', 'trixie');
const new2 = containers.define('new2', 'trixie');
const hosts = [old, new1, new2];

const start = (host: Container, options: string) =>
  host.sh(`holdfast vm create web --memory 256M --disk 8M ${options.replaceAll('\n', ' ')}
    holdfast vm start web --on ${host.name}`);

async function migrateTo(host: Container): Promise<void> {
  await host.sh(`holdfast vm migrate web --to ${host.name}`);
  expect(await host.json('vm show web')).toMatchObject({ host: host.name });
}

/** The built-in guest serves its counter on its first virtio card. */
const untilAnswers = (host: Container, address: string, port: number) =>
  eventually(`the guest answers ${host.name}`, () =>
    host.succeeds(`timeout 3 bash -c 'exec 3<>/dev/tcp/${address}/${port}
      printf "GET / HTTP/1.0\\r\\n\\r\\n" >&3; grep -q " 200 " <&3'`),
  );

beforeAll(async () => {
  copyFileSync(packageFile, join(containers.shared, 'holdfast.deb'));
  await containers.bootAll();
  await Promise.all(hosts.map((host) => host.sh('dpkg --install /mnt/holdfast.deb')));
  await old.sh('holdfast cluster init');
  for (const host of [new1, new2]) {
    await host.sh(
      `echo ${await old.sh('holdfast host token')} | holdfast host join --token-file -`,
    );
  }
  for (const host of hosts) await host.relaxTimings(30);
  await old.untilHealthy(hosts.length);
});

afterEach(() => old.run('holdfast vm stop web --force || true; holdfast vm remove web --yes'));
afterAll(() => containers.removeAll());

it('`doctor` says what each release has', async () => {
  expect((await old.run('holdfast doctor')).out).toMatch(
    /QEMU 7\.2.*OVMF is installed.*swtpm starts/s,
  );
  expect((await new1.run('holdfast doctor')).out).toMatch(
    /QEMU 10\..*not its 2 MiB build.*trusts Microsoft's 2023.*swtpm starts/s,
  );
});

it.each([old, new1])('a guest with bridged cards migrates from $name and back', async (first) => {
  await start(
    first,
    `--cpus 2 --nic bridge=br0 --nic bridge=br0,model=e1000e --ip 192.0.2.50/24
    --disk 8M,bus=scsi --disk 8M,bus=sata --balloon --watchdog`,
  );
  await untilAnswers(new2, '192.0.2.50', 80);
  for (const host of [first === old ? new1 : old, first]) {
    await migrateTo(host);
    await untilAnswers(new2, '192.0.2.50', 80);
  }
});

it('a guest whose cards have boot ROMs migrates', async () => {
  await start(old, '--nic bridge=br0 --nic bridge=br0,model=e1000e --boot-order net');
  for (const host of [new1, old]) await migrateTo(host);
  await old.sh('holdfast vm stop web --force; holdfast vm start web --on new1');
  await migrateTo(old);
  expect(old.guestPids()).toHaveLength(1);
});

it('a guest with user-mode cards migrates, also after they have changed', async () => {
  const visit = async (...route: Container[]): Promise<void> => {
    for (const host of route) {
      await migrateTo(host);
      await untilAnswers(host, '127.0.0.1', 8080);
    }
  };
  await start(old, '--nic user,restrict=yes,model=e1000e --nic user,restrict=yes,forward=8080:80');
  await untilAnswers(old, '127.0.0.1', 8080);
  await visit(new1, old, new1);

  expect(await new1.sh('holdfast vm set web --remove-nic nic0 2>&1')).not.toContain('next start');
  await visit(new2);
  expect(await new2.sh('holdfast vm set web --add-nic user,restrict=yes 2>&1')).not.toContain(
    'next start',
  );
  await new2.sh('holdfast snapshot create web warm --memory');
  await untilAnswers(new2, '127.0.0.1', 8080);
  await visit(old);
});

it('a guest with the CPU model `host` migrates to the newer QEMU and back', async () => {
  await start(old, '--cpu-model host --nic bridge=br0 --ip 192.0.2.51/24');
  await untilAnswers(new2, '192.0.2.51', 80);
  for (const host of [new1, old]) {
    await migrateTo(host);
    await untilAnswers(new2, '192.0.2.51', 80);
  }
});

it("a guest with secure boot and a TPM migrates, and has Microsoft's certificates of both years", async () => {
  await start(new1, '--os windows --boot disk --secure-boot --tpm');
  // A migration is aborted while the firmware writes its variables.
  await expect
    .poll(() => new1.sh('tail /run/holdfast/*/*.log'), { interval: 2000, timeout: 600_000 })
    .toContain('No bootable option');
  for (const host of [old, new1]) await migrateTo(host);
  const variables = await new1.sh(`holdfast vm stop web --force
    holdfast disk export web/efivars /tmp/efivars.raw
    virt-fw-vars --input /tmp/efivars.raw --print --verbose`);
  expect(variables).toMatch(/name=KEK.*KEK CA 2011.*KEK 2K CA 2023.*name=PK/s);
  expect(variables).toMatch(/name=db .*PCA 2011.*Windows UEFI CA 2023.*Microsoft UEFI CA 2023/s);
});
