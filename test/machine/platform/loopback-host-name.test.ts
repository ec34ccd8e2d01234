// Debian's /etc/hosts leads a machine's own name to 127.0.1.1, where no other host finds it.

import { expect, it, vi } from 'vitest';
import { initCluster } from '../../../src/daemon/cluster-init.ts';
import { temporaryFolder } from './fixture.ts';

vi.mock('node:dns/promises', () => ({
  lookup: async (name: string) => ({ address: name === 'vm-3' ? '127.0.1.1' : '10.0.0.1' }),
}));

const host = { cluster: 'c', name: 'host-1', haAddress: '10.0.1.1:7441' };

it('is no address for a host', async () => {
  const dir = await temporaryFolder();
  await expect(initCluster({ ...host, dir, storageAddress: 'vm-3:7440' })).rejects.toMatchObject({
    code: 'bad-request',
    message: expect.stringContaining('here vm-3 resolves to 127.0.1.1'),
    hint: expect.stringContaining('Correct /etc/hosts'),
  });
  await initCluster({ ...host, dir, storageAddress: 'storage.vm-3:7440' });
});
