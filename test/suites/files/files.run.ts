// Files from a backup, with a real daemon and libguestfs. All tests share one boot of the appliance.

import { execFileSync } from 'node:child_process';
import {
  existsSync,
  lstatSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { download, requestOf } from '../../../src/api/client/download.ts';
import type { FileEntry } from '../../../src/model/backup/files.ts';
import { launchBrowser, violations } from '../../e2e/support/browser.ts';
import { RealCluster, until } from '../../e2e/support/real-cluster.ts';

const cluster = new RealCluster();
const file = (...names: string[]) => join(cluster.folder, ...names);
const ask = (...args: string[]) => cluster.ask('host-1', ...args);
const repository = file('repository');
const large = readFileSync('build/file-disks/large');
const oddName = String.raw`a\x0a!"\x5c\x1b[2J\xff`;
let backup = '';

const command = (verb: string, ...args: string[]) => [
  'backup',
  'files',
  verb,
  backup,
  ...args,
  '--from',
  repository,
];
const list = (path: string) => cluster.json<FileEntry[]>('host-1', ...command('list', path));
const get = (path: string, to: string) => ask(...command('get', path, file(to)));

/** The folders in /proc of this daemon's appliances. */
function appliances(): string[] {
  return readdirSync('/proc')
    .map((pid) => `/proc/${pid}`)
    .filter((folder) => {
      try {
        return readFileSync(`${folder}/cmdline`, 'utf8').includes(`-kernel\0${cluster.folder}/`);
      } catch {
        return false;
      }
    });
}

beforeAll(async () => {
  const timings = '{leaseDuration: 20s, suspectAfter: 8s, failAfter: 12s, componentTimeout: 8s}';
  await cluster.start(1, (config) => `${config}timings: ${timings}\n`);
  const disks = ['disk0.raw', 'disk1.raw'].flatMap((name) => {
    execFileSync('cp', [`build/file-disks/${name}`, file(name)]);
    return ['--disk', `path=${file(name)}`];
  });
  await ask('vm', 'create', 'web', '--memory', '96MiB', '--boot', 'disk', ...disks);
  await ask('backup', 'create', 'web', '--to', repository);
  backup = (await cluster.api('host-1').call('GET /v1/backups', { query: { repository } }))
    .backups[0]!.id;
});
afterAll(() => cluster.end());

it('finds the file systems, in a jail', async () => {
  expect(await list('/')).toMatchObject([
    { name: 'disk0p1', format: 'ext4', label: 'root' },
    { name: 'disk0p2', format: 'ntfs' },
    { name: 'vg-home', format: 'xfs' },
  ]);
  const [qemu] = appliances();
  expect(readFileSync(`${qemu}/status`, 'utf8')).toMatch(
    /Uid:\t\d{10}.*CapEff:\t0+\n.*Seccomp_filters:\t[2-9]/s,
  );
  expect(existsSync(`${qemu}/root/usr`)).toBe(true);
  expect(existsSync(`${qemu}/root${repository}`)).toBe(false);
});

it('gets folders from all of them at once, with what is only in a journal', async () => {
  const places = Object.entries({ ext4: 'disk0p1', ntfs: 'disk0p2', xfs: 'vg-home' });
  await Promise.all(places.map(([format, place]) => get(`/${place}/data`, format)));
  for (const [format] of places) {
    expect(readFileSync(file(format, 'data/large')).equals(large)).toBe(true);
    expect(readFileSync(file(format, 'data/Grüße.txt'), 'utf8')).toBe(`${format}\n`);
    expect(readdirSync(file(format, 'data/empty'))).toEqual([]);
  }
  for (const format of ['ext4', 'xfs'])
    expect(readFileSync(file(format, 'data/late'), 'utf8')).toBe('late\n');
});

it('shows odd names as text, and copies neither devices nor setuid', async () => {
  expect(await ask(...command('list', '/disk0p1/odd'))).toContain(`  ${oddName}\n`);
  await get(`/disk0p1/odd/${oddName}`, 'one');
  expect(readdirSync(file('one'), 'latin1')).toEqual(['a\n!"\\\x1b[2J\xff']);
  await get('/disk0p1/odd', '.');
  expect(readdirSync(file('odd'))).toHaveLength(5);
  expect(lstatSync(file('odd/setuid'))).toMatchObject({ mode: 0o100755, nlink: 2 });
  expect(readlinkSync(file('odd/link'))).toBe('/data');
  expect(await list('/disk0p1/odd/link/late')).toMatchObject([{ name: 'late', sizeBytes: 5 }]);
});

it('lists a folder of several pages', async () => {
  const names = Array.from({ length: 600 }, (_, index) => String(1001 + index));
  expect((await list('/disk0p1/many')).map(({ name }) => name)).toEqual(names);
});

it('explains wrong paths, and replaces nothing', async () => {
  await expect(list('/etc')).rejects.toThrow('/disk0p1, /disk0p2, /vg-home');
  await expect(list(`/disk0p1/${'!'.repeat(3000)}`)).rejects.toThrow('Cannot read');
  await expect(get('/disk0p1/none', 'unmade')).rejects.toThrow('The backup has no /disk0p1/none');
  await expect(get('/disk0p1/odd/pipe', 'unmade')).rejects.toThrow('has no content');
  expect(existsSync(file('unmade'))).toBe(false);
  writeFileSync(file('large'), 'mine');
  await expect(get('/disk0p1/data/large', '.')).rejects.toThrow('exists already');
  expect(readFileSync(file('large'), 'utf8')).toBe('mine');
});

it('keeps answering beside a download that is not read, and after its end', async () => {
  const before = appliances();
  const stop = new AbortController();
  const query = { repository, path: '/vg-home/data/large' };
  const request = requestOf('GET /v1/backups/:backup/files/content', { backup, query });
  await download(cluster.socket('host-1'), request, stop.signal);
  expect(await list('/disk0p2/data')).toHaveLength(3);
  stop.abort();
  expect(await list('/vg-home/data')).toHaveLength(4);
  expect(appliances()).toEqual(before);
  expect(await ask('events', '--type', 'audit.download')).toContain('path: /vg-home/data/large');
});

it('browses and downloads in the web UI', async () => {
  const { url } = await cluster.json<{ url: string }>('host-1', 'ui', '--enable');
  const browser = await launchBrowser();
  onTestFinished(() => browser.close());
  const page = await browser.newPage();
  page.setDefaultTimeout(120_000);
  const chosen = JSON.stringify(JSON.stringify({ repository }));
  await page.addInitScript(`localStorage.setItem('holdfast-repository', ${chosen})`);
  await page.goto(url);
  await page.getByRole('link', { name: 'Backups' }).first().click();
  await page.getByRole('button', { name: /^web /, expanded: false }).click();
  for (const name of [`Files of ${backup}`, 'disk0p1', 'odd'])
    await page.getByRole('button', { name, exact: true }).click();
  await page.getByText('<img src=x>').waitFor();
  const saved = async (name: string) => {
    const [event] = await Promise.all([
      page.waitForEvent('download'),
      page.getByRole('link', { name: `Download ${name}` }).click(),
    ]);
    return event;
  };
  expect(readFileSync(await (await saved(oddName)).path(), 'utf8')).toBe('odd\n');
  const archive = await saved('link');
  expect(archive.suggestedFilename()).toBe('link.tar');
  expect(execFileSync('tar', ['-xOf', await archive.path(), 'link/late']).toString()).toBe(
    'late\n',
  );
  expect(await violations(page)).toEqual([]);
});

it('reports damage, and never passes it on as content', async () => {
  // The worker's cache is too small for both.
  for (const place of ['disk0p1', 'disk0p2']) await get(`/${place}/data/large`, place);
  for (const name of readdirSync(join(repository, 'packs')))
    writeFileSync(join(repository, 'packs', name), '');
  await expect(get('/disk0p1/data', 'damaged')).rejects.toThrow('packs/');
  expect(existsSync(file('damaged/data/large'))).toBe(false);
});

it('leaves nothing when the daemon stops', async () => {
  const commandLine = readFileSync(`${appliances()[0]}/cmdline`, 'utf8');
  const [folder] = /\/var\/tmp\/holdfast-files-\w+/.exec(commandLine)!;
  await cluster.stopDaemon('host-1');
  await until('the session is gone', () => appliances().length === 0 && !existsSync(folder));
});
