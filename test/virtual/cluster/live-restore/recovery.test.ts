// `vm recover` reads from the backup what a live restore has not copied yet.

import { expect, it } from 'vitest';
import { RestoredWeb } from './restored-web.ts';

it('takes the missing blocks from the backup, and says so if it cannot', async () => {
  const web = await RestoredWeb.backedUp();
  const { cluster, backup } = web;
  await web.restore();
  await web.writes();
  await web.stop();
  expect(web.vm.liveRestore?.missingBytes).toBeGreaterThan(0);
  const last = cluster.machine(web.manager.objects({ vm: 'web' }).at(-1)!.components[0]!.host);
  for (const machine of cluster.machines) if (machine !== last) machine.crash();
  await cluster.run(8000);
  async function recover(name: string) {
    const { notes } = await cluster.wait(
      last.manager.recoverVm('web', { name, acceptDataLoss: true }),
    );
    const [file] = [...last.disk.files.keys()].filter((one) => one.endsWith('.data')).slice(-1);
    const bytes = Buffer.from(last.disk.bytesOf(file!));
    const states = [...backup.blocks.get('disk0')!].map(([block, content]) => {
      const copy = bytes.subarray(block * content.length, (block + 1) * content.length);
      return copy.equals(content) ? 'backup' : copy.some(Boolean) ? 'guest' : 'lost';
    });
    return { notes: notes?.join(), states: new Set(states) };
  }
  expect(await recover('whole')).toEqual({
    notes: expect.stringContaining('has supplied'),
    states: new Set(['backup', 'guest']),
  });
  web.outage();
  const { notes, states } = await recover('partial');
  expect(notes).toMatch(/read as zeros, because backup .* cannot be read/);
  expect(states).toContain('lost');
});
