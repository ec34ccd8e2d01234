// A user's first VMs, in Chromium and on one real host. The guests are boot sectors that print a letter.
//
// @coveredBy test/e2e/web-ui.test.ts
// @coveredBy test/machine/qemu/cdrom.test.ts
// @coveredBy test/machine/platform/image-downloads.test.ts

import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { expect, it, onTestFinished } from 'vitest';
import { webServer } from '../support/web-server.ts';
import { launchBrowser, violations } from './support/browser.ts';
import { patienceMs, RealCluster, until } from './support/real-cluster.ts';

const names = ['web1', 'web2', 'web3'];

function bootDisk(letter: string): Buffer {
  const disk = Buffer.alloc(2 ** 20);
  // mov dx, COM1; mov al, LETTER; out dx, al; cli; hlt
  disk.set([0xba, 0xf8, 0x03, 0xb0, letter.charCodeAt(0), 0xee, 0xfa, 0xf4]);
  disk.writeUInt16LE(0xaa55, 510);
  return disk;
}

function bootIso(cwd: string, letter: string): string {
  writeFileSync(join(cwd, 'boot'), bootDisk(letter).subarray(0, 2048));
  const options = ['-as', 'mkisofs', '-b', 'boot', '-no-emul-boot', '-o', `${letter}.iso`, 'boot'];
  execFileSync('xorriso', options, { cwd, stdio: 'ignore' });
  return join(cwd, `${letter}.iso`);
}

it('adds an image by URL, starts three VMs from it, and inserts an ISO', async () => {
  const cluster = new RealCluster();
  onTestFinished(() => cluster.end());
  await cluster.start(1);
  const api = cluster.api('host-1');
  const holdfast = (...args: string[]) => cluster.ask('host-1', ...args);
  await api.call('POST /v1/policies', {
    body: { name: 'alone', failuresToTolerate: 0, stripes: 1 },
  });
  await api.call('POST /v1/policies/:policy/default', { policy: 'alone' });
  async function expectBoot(vm: string, letter: string): Promise<void> {
    const log = join(cluster.folder, 'host-1/data/run', (await api.vm(vm)).id, 'serial.log');
    await until(`${vm} prints ${letter}`, () => readFileSync(log, 'latin1').endsWith(letter));
  }
  const url = await webServer({ 'base.raw.gz': gzipSync(bootDisk('D')) });

  const browser = await launchBrowser();
  onTestFinished(() => browser.close());
  const page = await browser.newPage({ reducedMotion: 'reduce' });
  page.setDefaultTimeout(Number(process.env['STEP_TIMEOUT_MS'] ?? patienceMs));
  onTestFinished(async ({ task }) => {
    if (task.result?.state === 'fail') console.error(await page.locator('body').innerText());
  });
  const click = (name: string) => page.getByRole('button', { name, exact: true }).first().click();
  const open = (name: string) => page.getByRole('link', { name, exact: true }).first().click();
  const field = (label: string) => page.getByLabel(label, { exact: true });
  const see = (text: string) => page.getByText(text).first().waitFor();
  const submit = () => page.locator('dialog [type=submit]').click();

  await page.goto((await holdfast('ui', '--enable')).trim());
  await open('Images');
  await click('Add image');
  await field('Name').fill('base');
  await field('URL').fill(`${url}/base.raw.gz`);
  await submit();
  await page.getByRole('cell', { name: 'Ready' }).waitFor();
  expect.soft(await violations(page)).toEqual([]);

  for (const name of names) {
    await open('VMs');
    await click('Create VM');
    await field('Name').fill(name);
    await field('Memory (MiB)').fill('32');
    await field('From the library').selectOption('base');
    await field('Start after creation').uncheck();
    await submit();
    await page.waitForURL(`**/vms/${name}`);
  }
  await api.call('PATCH /v1/vms/:vm', { vm: 'web1', body: { bootOrder: ['cdrom', 'disk'] } });
  await open('VMs');
  await field('Select web3').waitFor();
  await field('Select all').check();
  await click('Start');
  await submit();
  await see('Start 3 VMs: 3 of 3 succeeded');
  for (const name of names) await expectBoot(name, 'D');

  /** A reset keeps the guest's process, so it boots from what was put into the live drive. */
  async function expectAfterReset(letter: string): Promise<void> {
    await api.call('POST /v1/vms/:vm/reset', { vm: 'web1' });
    await expectBoot('web1', letter);
  }
  await open('web1');
  await open('Hardware');
  await click('Insert ISO');
  await field('File').setInputFiles(bootIso(cluster.folder, 'A'));
  await submit();
  await see('Inserted the ISO into web1');
  await page.locator('dialog').waitFor({ state: 'detached' });
  await expectAfterReset('A');

  await holdfast('vm', 'cdrom', 'insert', 'web1', bootIso(cluster.folder, 'B'));
  await expectAfterReset('B');
  await click('Eject cdrom');
  await submit();
  await see('Ejected web1/cdrom');
  await expectAfterReset('D');
  const disks = (await api.call('GET /v1/objects')).filter(({ kind }) => kind === 'disk');
  expect(disks.map(({ vmName }) => vmName)).toEqual(['image:base', ...names]);
});
