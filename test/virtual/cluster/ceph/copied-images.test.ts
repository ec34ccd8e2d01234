import { expect, it } from 'vitest';
import { keysOf } from '../../../../src/model/storage/image-metadata.ts';
import type { Image } from '../../../../src/simulator/world/ceph/image.ts';
import { MiB, storage, WebOnCeph } from './web-on-ceph.ts';

async function withImage() {
  const web = await WebOnCeph.running();
  await web.cluster.run(5000);
  const image = [...web.ceph.images.values()][0] as Image;
  /** Like `rbd cp` and `rbd clone`, which copy the metadata. */
  const copy = (name: string): Image => {
    const made = web.ceph.addImage(name, image.sizeBytes);
    for (const [key, value] of image.metadata) made.metadata.set(key, value);
    return made;
  };
  const adopt = (name: string) =>
    web.cluster.wait(
      web.manager.createVm({
        name: 'rescue',
        memoryBytes: 96 * MiB,
        disks: [{ storage, image: name }],
      }),
    );
  return { web, image, copy, adopt };
}

const vmsIn = ({ metadata }: Image) => [
  ...new Set(keysOf(Object.fromEntries(metadata)).map(({ vm }) => vm)),
];

it("gives the copy of a VM's image to another VM, and leaves the first one alone", async () => {
  const { web, image, copy, adopt } = await withImage();
  const before = [...image.metadata];
  const monday = copy('monday');
  const { id } = await adopt('monday');
  expect(vmsIn(monday)).toEqual([id]);
  await web.cluster.wait(web.manager.startVm('rescue', {}));
  await web.writes();
  expect([...image.metadata]).toEqual(before);
});

it('keeps the owner of an image that was renamed', async () => {
  const { web, image, adopt } = await withImage();
  await web.cluster.wait(web.manager.stopVm('web', { force: false }));
  await web.cluster.run(31_000);
  web.ceph.images.set('renamed', image);
  await expect(adopt('renamed')).rejects.toThrow('belongs to VM web');
});

it('keeps the owner of an image that has a new id under its old name, as a mirror has', async () => {
  const { web, image, copy } = await withImage();
  await web.cluster.wait(web.manager.stopVm('web', { force: false }));
  const mirror = copy(image.name);
  mirror.data.share(image.data, [...image.data.indices()]);
  mirror.data.sizeBytes = image.data.sizeBytes;
  await web.cluster.run(5000);
  expect(vmsIn(mirror)).toEqual(vmsIn(image));
  const identity = keysOf(Object.fromEntries(mirror.metadata), 'image')[0]?.key ?? '';
  await web.cluster.wait(web.manager.startVm('web', {}));
  await web.cluster.run(5000);
  expect(mirror.metadata.get(identity)).toBe(`${web.ceph.idOf(mirror)}/${image.name}`);
});

it('believes the claim of an older release in a copy, and adds the id to it in the original', async () => {
  const { web, image, copy, adopt } = await withImage();
  for (const { key } of keysOf(Object.fromEntries(image.metadata), 'image'))
    image.metadata.delete(key);
  copy('early');
  await expect(adopt('early')).rejects.toThrow('belongs to VM web');
  await web.cluster.wait(web.manager.rebootVm('web'));
  await web.cluster.run(5000);
  copy('late');
  await adopt('late');
});
