// `vm import --dry-run` on Proxmox backups.

import { execFileSync } from 'node:child_process';
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { vmaParts } from '../../../support/import/vma.ts';
import { runCaptured, testFolder } from '../run-cli.ts';

const config =
  'name: db\nscsi0: lvm:vm-1-disk-0\nscsi1: /images/other.raw,backup=0\n#qmdump#map:scsi0:drive-scsi0:lvm:raw:\n';
const parts = vmaParts(config, { 'drive-scsi0': Buffer.alloc(2 ** 18, 1) });
const whole = Buffer.concat(parts);

async function dryRun(name: string, content: Buffer) {
  const folder = testFolder();
  writeFileSync(join(folder, name), content);
  const outcome = await runCaptured([
    'vm',
    'import',
    join(folder, name),
    '--dry-run',
    '--temp-dir',
    folder,
  ]);
  expect(readdirSync(folder)).toEqual([name]);
  return outcome;
}

it.each([
  ['cat', 'db.vma'],
  ['gzip', 'db.vma.gz'],
  ['lzop', 'db.vma.lzo'],
])('reads what %s wrote, and no file outside it', async (program, name) => {
  const { out } = await dryRun(name, execFileSync(program, { input: whole }));
  expect(out).toMatch(/warning.*\n.*disk scsi1: it is not in the backup/);
  expect(out).not.toMatch(/qmdump|other.raw/);
});

it.each([
  ['not a VMA backup', Buffer.from('<html>')],
  ['wrong checksum', Buffer.from(whole).fill(1, 100, 101)],
  ['ends within an extent', whole.subarray(0, -1)],
  ['a part of a disk is missing', Buffer.concat(parts.slice(0, -1))],
  ['a cluster is repeated', Buffer.concat([whole, ...parts.slice(-1)])],
])('refuses a backup: %s', async (message, content) => {
  expect(await dryRun('db.vma', content)).toMatchObject({
    status: 2,
    err: expect.stringContaining(message),
  });
});
