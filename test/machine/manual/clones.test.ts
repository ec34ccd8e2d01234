import { it } from 'vitest';
import { manual } from './manual.ts';

it('operating/clones.md', async () => {
  const { prepare, rest } = await manual('operating/clones.md');
  await prepare('vm create web --memory 2G --disk size=1G --nic bridge=br0');
  await prepare('vm start web');
  await rest();
});
