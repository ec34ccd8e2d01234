import { it } from 'vitest';
import { manual } from './manual.ts';

it('operating/passthrough.md', async () => {
  const { next, rest, cluster } = await manual('operating/passthrough.md');
  for (const host of ['h1', 'h2']) {
    const { passthrough } = cluster.machine(host).virtual;
    passthrough.add('gpu', { name: 'NVIDIA AD104GL [L4]' });
    const obstacle = { kind: 'host-network', detail: 'eno1 is a port of br0' } as const;
    if (host === 'h1') passthrough.add('nic', { name: 'Intel X710', obstacle });
    passthrough.add('usb', { name: 'Aladdin HASP' });
  }
  for (const verb of ['devices', 'create', 'add', 'add', 'create', 'add', 'add'])
    await next(`pool ${verb}`);
  await next('pool add', { status: 1 });
  for (const verb of ['vm create', 'vm start', 'vm set', 'pool show', 'pool remove-device'])
    await next(verb);
  await next('pool remove', { status: 1 });
  await cluster.run(1000);
  await rest();
});
