// What Ceph and its model must do (src/ports/disk-provider.ts).

import { expect, it } from 'vitest';
import type { ImageProvider } from '../../src/ports/disk-provider.ts';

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
}
