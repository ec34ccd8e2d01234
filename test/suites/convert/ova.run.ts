// The OVAs of a VM, a snapshot and a backup from real daemons, as Holdfast's own import and the real virt-v2v read them.

import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { closeSync, openSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { launchBrowser, violations } from '../../e2e/support/browser.ts';
import { RealCluster } from '../../e2e/support/real-cluster.ts';

const MiB = 2 ** 20;
const cluster = new RealCluster();
const file = (name: string) => join(cluster.folder, name);
const ask = (line: string, host = 'host-1') => cluster.ask(host, ...line.split(' '));
const tool = (program: string, ...args: string[]) => promisify(execFile)(program, args);
const run = async (program: string, ...args: string[]) => (await tool(program, ...args)).stdout;
const expectSame = async (one: string, other: string) =>
  expect(await run('qemu-img', 'compare', one, other)).toBe('Images are identical.\n');

/** Mostly holes, with random data at its beginning, across a table of the VMDK, and at its end. */
function sparseImage(name: string, sizeBytes: number): void {
  const image = openSync(file(name), 'w');
  for (const offset of [0, 31 * MiB + 512, sizeBytes - 2 * MiB])
    writeSync(image, randomBytes(2 * MiB), 0, 2 * MiB, offset);
  closeSync(image);
}

async function expectImported(ova: string, ...images: string[]): Promise<void> {
  await ask(`vm import ${ova} --name again --map-network user`);
  for (const [index, image] of images.entries()) {
    await ask(`disk export again/disk${index} ${file('again.qcow2')} --force`);
    await expectSame(file(image), file('again.qcow2'));
  }
  await ask('vm remove again --purge');
}

beforeAll(async () => {
  await cluster.start(3);
  sparseImage('small.raw', 40 * MiB + 4096);
  sparseImage('large.raw', 20 * 2 ** 30);
  const disks = `--disk from=${file('small.raw')} --disk from=${file('large.raw')}`;
  await ask(
    `vm create db --memory 96MiB --cpus 2 --nic user,restrict=yes ${disks} --boot-order disk1`,
  );
});
afterAll(() => cluster.end());

it('writes a VM so that the import and virt-v2v read the same bytes', async () => {
  await ask(`vm export db --ova ${file('db.ova')}`);
  // The import keeps the card's MAC address.
  await cluster
    .api('host-1')
    .call('PATCH /v1/vms/:vm', { vm: 'db', body: { nics: { nic0: null } } });
  await expectImported(file('db.ova'), 'small.raw', 'large.raw');

  // A conversion would change the disks. So they are compared as virt-v2v serves them to it, once it has checked the manifest.
  const { stdout, stderr } = await tool(
    'virt-v2v',
    '-v',
    '-i',
    'ova',
    file('db.ova'),
    '--print-source',
  );
  expect(stdout).toMatch(/source name: db\n.*memory: 100663296 .*nr vCPUs: 2\n.*mac: 52:48/s);
  expect(stderr.match(/sha256sum/g)?.length).toBeGreaterThanOrEqual(3);
  expect(stdout + stderr).not.toMatch(/warning/i);
  const [small = '', large = ''] = new Set(stderr.match(/(?<='qemu-nbd'.*)json:\{.*\}/g));
  await expectSame(file('small.raw'), small);
  await expectSame(file('large.raw'), large);
});

it('writes a backup', async () => {
  const repository = file('repository');
  const { id } = JSON.parse(
    await ask(`backup create db --to ${repository} --new-repository -o json`),
  );
  await ask(`vm export db --backup ${id} --from ${repository} --ova ${file('backup.ova')}`);
  await expectImported(file('backup.ova'), 'small.raw', 'large.raw');
});

it('writes a snapshot, and the present state, of a VM that runs on another host', async () => {
  await ask('vm create web --memory 96MiB --disk 16MiB');
  await ask('vm start web --on host-2');
  await expect
    .poll(async () => (await cluster.api('host-1').vm('web')).ready, { timeout: 120_000 })
    .toBe(true);
  await ask('snapshot create web before');
  await ask(`vm export web --snapshot before --ova ${file('before.ova')}`);
  await ask(`disk export web/disk0 ${file('before.raw')} --snapshot before`, 'host-2');
  await expectImported(file('before.ova'), 'before.raw');
  expect(await ask(`vm export web --ova ${file('web.ova')}`)).toContain('as after a power cut');
  await ask(`vm import ${file('web.ova')} --dry-run`);
  await ask('vm stop web --force');
});

it('downloads an OVA, a VM file and the cluster file in the web UI', async () => {
  const browser = await launchBrowser();
  onTestFinished(() => browser.close());
  const page = await (await browser.newContext()).newPage();
  await page.goto((await ask('ui --enable')).trim());
  await page.getByRole('link', { name: 'VMs', exact: true }).first().waitFor();
  async function downloaded(button: string): Promise<string> {
    const [download] = await Promise.all([
      page.waitForEvent('download'),
      page.getByRole('button', { name: button, exact: true }).click(),
    ]);
    await download.saveAs(file(`browser-${download.suggestedFilename()}`));
    return file(`browser-${download.suggestedFilename()}`);
  }
  await page.goto(new URL('/vms/db', page.url()).href);
  await page.getByRole('button', { name: 'Export', exact: true }).click();
  expect(await ask(`apply -f ${await downloaded('Download')}`)).toContain('1 unchanged');
  await page.getByRole('button', { name: 'Export', exact: true }).click();
  await page.getByLabel('Format').selectOption('ova');
  expect(await violations(page)).toEqual([]);
  await expectImported(await downloaded('Download'), 'small.raw', 'large.raw');
  await page.goto(new URL('/settings/ha', page.url()).href);
  expect(await ask(`cluster apply ${await downloaded('Export')}`)).toContain(
    '0 created, 0 updated',
  );
});
