// `vm export --ova` on a simulated cluster, and the OVA's formats as GNU tar and qemu-img read them.

import { execFileSync } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createWriteStream, readdirSync, readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { get, type IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { expect, it } from 'vitest';
import { tarHeader } from '../../../../src/export/ova/archive.ts';
import { streamVmdk } from '../../../../src/export/ova/stream-vmdk.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { SeededRandom } from '../../../support/seeded-random.ts';
import { testFolder } from '../run-cli.ts';
import { served } from '../served-cluster.ts';

const run = (program: string, ...args: string[]) =>
  execFileSync(program, args, { encoding: 'utf8' });
const ovasIn = (folder: string) => readdirSync(folder).filter((name) => /ova|partial/.test(name));

it.each([1, 2, 3])(
  'encodes a sparse disk so that qemu-img reads the same bytes (seed %i)',
  async (seed) => {
    const [random, folder] = [new SeededRandom(seed), testFolder()];
    const disk = Buffer.alloc(70 * MiB + 512 * random.below(300));
    for (let run = 1; run < seed * seed; run += 1)
      randomBytes(random.below(200_000)).copy(disk, random.below(disk.length));
    if (seed > 1) disk.fill(7, disk.length - 100);
    const content = {
      sizeBytes: disk.length,
      read: async (offset: number, length: number) => disk.subarray(offset, offset + length),
      async zeroBytes(offset: number, length: number) {
        const part = disk.subarray(offset, offset + Math.min(length, random.below(9 * MiB)));
        return part.equals(Buffer.alloc(part.length)) ? part.length : 0;
      },
    };
    const pieces = await Array.fromAsync(streamVmdk(content, 'disk.vmdk'), ({ bytes }) => bytes);
    const [vmdk, raw] = [join(folder, 'disk.vmdk'), join(folder, 'disk.raw')];
    writeFileSync(vmdk, Buffer.concat(pieces));
    expect(run('qemu-img', 'info', vmdk)).toContain('streamOptimized');
    run('qemu-img', 'convert', '-f', 'vmdk', vmdk, raw);
    expect(readFileSync(raw).equals(disk)).toBe(true);
  },
);

it('gives tar the size of a disk of more than 8 GiB', async () => {
  const [path, sizeBytes] = [join(testFolder(), 'large.ova'), 2 ** 33 + 512];
  writeFileSync(path, await tarHeader('disk.vmdk', sizeBytes));
  truncateSync(path, 512 + sizeBytes + 1024);
  expect(run('tar', 'tvf', path)).toMatch(/ 8589935104 .* disk\.vmdk\n$/);
});

it('exports a VM that runs on another host, with the same files for a browser', async () => {
  const { runVm, run: holdfast, folder, socketPath, manager, json } = await served();
  const description = '<a> & "b" \u0001 ]]>';
  const disks = [{ sizeBytes: 4 * MiB }, { sizeBytes: MiB, scratch: true }];
  const [nics, bootOrder] = [[{ bridge: 'br0', vlan: 20 }], ['disk1', 'nic0']];
  await runVm('web', 'host-2', { description, disks, nics, bootOrder, boot: 'disk' });
  await manager.snapshots.create('web', { name: 'before' }, null);
  const ova = join(folder, 'web.ova');
  const { out, err } = await holdfast(`vm export web --ova ${ova}`);
  expect(out, err).toContain(`Exported VM web to ${ova}.\nIts disks are as after a power cut`);
  expect(err).toContain('100%');
  expect(run('tar', 'xvf', ova, '-C', folder)).toBe(
    'web.ovf\nweb-disk0.vmdk\nweb-disk1.vmdk\nweb.mf\n',
  );
  const digest = createHash('sha256').update(readFileSync(join(folder, 'web-disk0.vmdk')));
  const manifest = readFileSync(join(folder, 'web.mf'), 'utf8');
  expect(manifest).toContain(`SHA256(web-disk0.vmdk)= ${digest.digest('hex')}\n`);
  const imported = await holdfast(`vm import ${ova} --map-network br0.20=br0 --dry-run`);
  expect(imported.out, imported.err).toMatch(/name: web\n.*<a> & "b".*mac: 52:48/s);
  expect(imported.out).toMatch(/bootOrder:\W+disk1\W+(nic0|net)/);
  expect((await json('task list')).tasks ?? (await json('task list'))).toContainEqual(
    expect.objectContaining({ kind: 'vm.export', state: 'succeeded' }),
  );

  await holdfast(`vm export web --snapshot before --ova ${ova} --force`);
  const asked = get({ socketPath, path: '/v1/vms/web/ova?snapshot=before', agent: false });
  const [reply] = (await once(asked, 'response')) as [IncomingMessage];
  await pipeline(reply, createWriteStream(join(folder, 'browser.ova')));
  expect(run('tar', 'xOf', join(folder, 'browser.ova'), 'web.mf')).toBe(
    run('tar', 'xOf', ova, 'web.mf'),
  );
});

type World = Awaited<ReturnType<typeof served>>;
const faults: Record<string, (world: World, task: string) => Promise<unknown>> = {
  'its task is cancelled': ({ manager }, task) => manager.tasks.cancel(task),
  'the VM is stopped': ({ manager }) => manager.stopVm('web', { force: true }),
  'the VM is rebooted': ({ manager }) => manager.rebootVm('web'),
  'its host dies': ({ crash }) => crash('host-2'),
};

it.each(Object.keys(faults))('keeps the former file, and frees the VM, if %s', async (fault) => {
  const world = await served(new Cluster({ hosts: 3 }));
  const { runVm, run: holdfast, folder, manager, file, cluster } = world;
  await runVm('web', 'host-2');
  const { exports } = manager;
  const { finish } = exports;
  const before = async (task: Parameters<typeof finish>[0]) => {
    await faults[fault]?.(world, task.id);
    return finish(task);
  };
  Object.assign(manager, { exports: Object.assign(exports, { finish: before }) });
  const ova = file('web.ova', 'former');
  const { status, err } = await holdfast(`vm export web --ova ${ova} --force`);
  expect([status, ovasIn(folder), readFileSync(ova, 'utf8')], err).toEqual([
    1,
    ['web.ova'],
    'former',
  ]);
  await cluster.run(30_000);
  expect((await holdfast('vm clone web copy')).status).toBe(0);
});

it.each([
  ['vm export web --ova FOLDER/web.zip', 'does not end in .ova'],
  ['vm export web --ova FOLDER/web.ova --snapshot none', 'snapshot'],
  ['vm export --select tag:a --ova FOLDER/web.ova', 'cannot be used with'],
  ['disk export web/disk0 FOLDER/web.ova --format raw', 'not an OVA'],
  ['disk export web/disk0 FOLDER/web.vhd', 'names no format'],
  ['backup export web FOLDER/web.qcow2.gz --from FOLDER', 'names no format'],
  ['backup export web FOLDER/web.ova --disk disk1 --from FOLDER', 'not for an OVA'],
])('refuses `%s`', async (line, text) => {
  const { addVm, run: holdfast, folder } = await served();
  await addVm('web');
  const { status, err } = await holdfast(line.replaceAll('FOLDER', folder));
  expect([status > 0, err, readdirSync(folder)]).toEqual([
    true,
    expect.stringContaining(text),
    ['api.sock'],
  ]);
});
