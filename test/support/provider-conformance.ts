// What Ceph and its model must do (src/ports/disk-provider.ts).

import { expect, it } from 'vitest';
import type { ImageProvider, OpenImage } from '../../src/ports/disk-provider.ts';

export interface ProviderUnderTest {
  readonly provider: ImageProvider;
  /** A usable disk of `conformanceBytes`. */
  readonly existing: string;
  /** A name that no disk has. */
  readonly missing: string;
  /** Lets virtual time pass until the call has settled. */
  readonly settle?: <T>(call: Promise<T>) => Promise<T>;
}

export const conformanceBytes = 2 ** 24;

export function providerConformance(setUp: () => Promise<ProviderUnderTest>): void {
  async function subject() {
    const { settle = (call) => call, ...rest } = await setUp();
    const outcome = (call: Promise<unknown>) =>
      settle(
        call.then(
          () => 'done',
          (error: { code: string }) => error.code,
        ),
      );
    return { ...rest, settle, outcome };
  }

  it('describes and probes a disk, and knows a missing one', async () => {
    const { provider, existing, missing, settle, outcome } = await subject();
    expect((await settle(provider.describe(existing))).sizeBytes).toBe(conformanceBytes);
    expect(await outcome(provider.describe(missing))).toBe('unknown-object');
    const healthy = { problem: null, unaffected: [] };
    const probe = async (images: string[]) => {
      const { monitors: _, ...found } = await settle(provider.probe(images, 30_000));
      return found;
    };
    expect(await probe([existing])).toEqual(healthy);
    expect(await probe([])).toEqual(healthy);
  });

  it('fences, creates and removes', async () => {
    const { provider, existing, missing, settle, outcome } = await subject();
    const fence = { disks: [existing, missing], clients: ['192.0.2.1:0/7'], forMs: 60_000 };
    const steps = [
      ['fence', () => provider.fence(fence), 'done'],
      ['fence', () => provider.fence(fence), 'done'],
      ['create', () => provider.create(existing, conformanceBytes), 'name-in-use'],
      ['create', () => provider.create(missing, conformanceBytes), 'done'],
      ['remove', () => provider.remove(missing), 'done'],
      ['remove', () => provider.remove(missing), 'done'],
    ] as const;
    for (const [index, [name, call, wanted]] of steps.entries()) {
      expect(await outcome(call()), `step ${index}, ${name}`).toBe(wanted);
    }
    expect(await outcome(provider.describe(missing))).toBe('unknown-object');
    expect((await settle(provider.describe(existing))).sizeBytes).toBe(conformanceBytes);
  });

  async function withData() {
    const all = await subject();
    const { provider, settle } = all;
    const using = async <T>(name: string, work: (image: OpenImage) => Promise<T>) => {
      const image = await settle(provider.open(name, { readOnly: false }));
      try {
        return await settle(work(image));
      } finally {
        await settle(image.close());
      }
    };
    await using(all.existing, async (image) => {
      await image.write(2 ** 22, Uint8Array.of(7));
      await image.createSnapshot('base');
    });
    return { ...all, using };
  }

  it('keeps the data of a linked clone when its parent is removed, and flattens it', async () => {
    const { provider, existing, settle, outcome, using } = await withData();
    const child = `${existing}-child`;
    await settle(provider.setMetadata(existing, { 'holdfast.owner.a.1': 'x' }));
    await settle(provider.clone(existing, 'base', child));
    expect(await outcome(provider.clone(existing, 'base', child))).toBe('name-in-use');
    expect(await outcome(provider.clone(existing, 'none', 'other'))).toBe('unknown-object');
    expect(await settle(provider.getMetadata(child, 'holdfast.'))).toEqual({});
    expect(await settle(provider.snapshots(existing))).toEqual(['base']);
    await settle(provider.removeSnapshot(existing, 'base'));
    expect(await settle(provider.snapshots(existing))).toEqual([]);
    expect((await settle(provider.describe(existing))).snapshotCount).toBe(1);
    expect((await settle(provider.describe(child))).snapshotCount).toBe(0);
    await settle(provider.removeSnapshot(existing, 'base'));
    await settle(provider.remove(existing));
    expect(await settle(provider.list())).not.toContain(existing);

    expect((await settle(provider.describe(child))).isLinked).toBe(true);
    await using(child, async (image) => {
      expect((await image.allocated(0, conformanceBytes))[0]?.offset).toBe(2 ** 22);
      await image.flatten(() => undefined);
      await image.flatten(() => undefined);
      expect([...(await image.read(2 ** 22, 1))]).toEqual([7]);
    });
    expect((await settle(provider.describe(child))).isLinked).toBe(false);
  });

  it('counts the objects of an image, and those written after each snapshot', async () => {
    const { provider, existing, missing, settle, outcome, using } = await withData();
    const objectBytes = (await settle(provider.space(existing)))?.totalBytes ?? 0;
    expect([2 ** 19, 2 ** 22]).toContain(objectBytes);
    await using(existing, async (image) => {
      for (const object of [0, 1]) await image.write(object * 2 ** 22, Uint8Array.of(8));
      await image.createSnapshot('later');
      await image.write(3 * 2 ** 22, Uint8Array.of(9));
      await image.flush();
      // The writer has the exclusive lock.
      expect(await provider.space(existing)).toEqual({
        totalBytes: 4 * objectBytes,
        afterSnapshots: [
          ['base', 2 * objectBytes],
          ['later', objectBytes],
        ],
      });
    });
    await settle(provider.removeSnapshot(existing, 'base'));
    expect((await settle(provider.space(existing)))?.totalBytes).toBe(3 * objectBytes);
    expect(await outcome(provider.space(missing))).toBe('unknown-object');
  });

  it('changes the stamp of an image with a write, and not with a read', async () => {
    const { provider, existing, settle, using } = await withData();
    const stamp = await settle(provider.stamp(existing));
    expect(stamp).not.toBeNull();
    const reader = await settle(provider.open(existing, { readOnly: true }));
    await settle(reader.allocated(0, conformanceBytes));
    await settle(reader.close());
    await settle(provider.setMetadata(existing, { key: 'value' }));
    const stamps = [await settle(provider.stamp(existing))];
    expect(stamps).toEqual([stamp]);

    // The second write is to an object that the object map already shows as changed.
    for (const byte of [8, 9]) {
      await using(existing, async (image) => {
        await image.write(2 ** 22, Uint8Array.of(byte));
        expect(await provider.stamp(existing)).toBeNull();
      });
      stamps.push(await settle(provider.stamp(existing)));
    }
    expect(new Set([...stamps, null]).size).toBe(4);
  });
}
