import { expect, it } from 'vitest';
import { manual } from './manual.ts';

it('operating/passthrough.md', async () => {
  const { prepare, rest, cluster } = await manual('operating/passthrough.md');
  for (const host of ['h1', 'h2']) {
    const { passthrough } = cluster.machine(host).virtual;
    passthrough.add('gpu', { name: 'NVIDIA AD104GL [L4]' });
    const obstacle = { kind: 'host-network', detail: 'eno1 is a port of br0' } as const;
    if (host === 'h1') passthrough.add('nic', { name: 'Intel X710', obstacle });
    passthrough.add('usb', { name: 'Aladdin HASP' });
  }
  await rest();

  const refused = { status: 1 };
  expect(await prepare('pool add gpu h1 0000:02:00.0 --force', refused)).toContain(
    'cannot be passed: eno1 is a port of br0',
  );
  expect(await prepare('pool show gpu')).toMatch(/used +infer.*\n.*free/);
  expect(await prepare('pool remove-device gpu h1 0000:01:00.0')).toContain(
    'keeps 0000:01:00.0 of h1 until it stops',
  );
  expect(await prepare('pool remove gpu', refused)).toContain('is named by infer');
});
