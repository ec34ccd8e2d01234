// `vm remove --confirm-off` through a real API server.

import { expect, it, vi } from 'vitest';
import { served } from './served-cluster.ts';

it('passes on the hosts that are stated to be off', async () => {
  const { run, manager } = await served();
  await run('vm create web --memory 96MiB --disk path=/dev/san/web'.split(' '));
  const discard = vi.spyOn(manager, 'discardVm');
  const { out } = await run('vm remove web --purge --confirm-off h4,h5'.split(' '));
  expect(out).toContain('Removed VM web.');
  expect(discard.mock.calls[0]?.[1]).toMatchObject({ confirmOff: ['h4', 'h5'] });
});
