// What Holdfast finds out about a real pool and its images, beside a QEMU guest.

import { expect, it } from 'vitest';
import { cephLab, eventually } from '../../e2e/support/ceph-lab.ts';

const lab = cephLab('qemu');
const MiB = 2 ** 20;
let vm = '';
let image = '';

const codes = async () => (await lab().cluster.client.cluster()).warnings.map(({ code }) => code);

it("counts a guest's I/O on its image", async () => {
  vm = await lab().startVm('web', 'h1');
  image = `holdfast-${vm}-disk0`;
  await eventually(async () => {
    const { samples } = await lab().cluster.client.call('GET /v1/vms/:vm/stats', { vm });
    expect(samples.at(-1)?.diskWriteBytesPerSecond).toBeGreaterThan(0);
  });
});

it('keeps the id of an image that is renamed, and gives its copy another', async () => {
  const { ceph, provider } = lab();
  await provider.create('first', MiB);
  await provider.setMetadata('first', { 'holdfast.note': 'copied' });
  const id = await provider.imageId('first');
  await ceph.rbd('cp', 'first', `${ceph.pool}/copy`);
  await ceph.rbd('rename', 'first', `${ceph.pool}/renamed`);
  expect(await provider.imageId('renamed')).toBe(id);
  expect(await provider.imageId('copy')).not.toBe(id);
  expect(await provider.getMetadata('copy', 'holdfast.')).toEqual({ 'holdfast.note': 'copied' });
});

it('warns of an image that is renamed, and of a pool near its quota', async () => {
  const { ceph, provider } = lab();
  // A quota counts the holes of an object, and `ceph df` does not.
  const fillerBytes = 256 * MiB;
  await provider.create('filler', fillerBytes);
  const filler = await provider.open('filler', { readOnly: false });
  for (let end = 4 * MiB; end <= fillerBytes; end += 4 * MiB)
    await filler.write(end - 512, new Uint8Array(512).fill(1));
  await filler.close();
  const usedBytes = await eventually(async () => {
    const said = await ceph.ceph('osd', 'pool', 'get-quota', ceph.pool, '--format', 'json');
    const { current_num_bytes: bytes } = JSON.parse(said) as { current_num_bytes: number };
    expect(bytes).toBeGreaterThanOrEqual(fillerBytes);
    return bytes;
  });
  const quota = (bytes: number) =>
    ceph.ceph('osd', 'pool', 'set-quota', ceph.pool, 'max_bytes', String(bytes));
  await quota(Math.ceil(1.15 * usedBytes));
  await ceph.rbd('rename', image, `${ceph.pool}/aside`);
  await eventually(async () =>
    expect(await codes()).toEqual(
      expect.arrayContaining(['storage-nearly-full', 'vm-image-missing']),
    ),
  );
  await ceph.rbd('rename', 'aside', `${ceph.pool}/${image}`);
  await quota(0);
});

it("removes a running VM's snapshot from a pool that has reached its quota", async () => {
  const { cluster, ceph, writes } = lab();
  const { client } = cluster;
  const snapshots = () => ceph.rbd('snap', 'ls', image);
  await client.call('POST /v1/vms/:vm/snapshots', { vm, body: { name: 'monday' } });
  await eventually(async () =>
    expect((await client.vm(vm)).spec.snapshots).toMatchObject([{ state: 'ready' }]),
  );
  await ceph.ceph('osd', 'pool', 'set-quota', ceph.pool, 'max_bytes', '4096');
  await eventually(async () => expect(await codes()).toContain('storage-unavailable'));
  await client.call('DELETE /v1/vms/:vm/snapshots/:snapshot', { vm, snapshot: 'monday' });
  await eventually(async () => expect(await snapshots()).toBe(''));
  await ceph.ceph('osd', 'pool', 'set-quota', ceph.pool, 'max_bytes', '0');
  await writes(vm);
  await eventually(async () => expect(await codes()).not.toContain('storage-unavailable'));
});

it('starts a VM beside another client only by force', async () => {
  const { cluster, provider, writes } = lab();
  const start = (force: boolean) =>
    cluster.client.call('POST /v1/vms/:vm/start', { vm, body: { force } });
  await cluster.client.call('POST /v1/vms/:vm/stop', { vm, body: { force: true } });
  const other = await provider.open(image, { readOnly: false });
  await eventually(() => expect(start(false)).rejects.toThrow(`is in use by ${other.client}`));
  await eventually(() => start(true));
  await writes(vm);
  await other.close();
});
