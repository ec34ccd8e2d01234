import { expect, it } from 'vitest';
import { manual } from './manual.ts';

it('operating/web-ui.md', async () => {
  const { prepare, rest } = await manual('operating/web-ui.md');
  for (const [name, ip] of Object.entries({ web: '10.0.0.12', db: '10.0.0.120' }))
    await prepare(`vm create ${name} --memory 2G --disk size=1G --nic bridge=br0 --ip ${ip}/24`);
  await prepare('vm start web');
  expect(await prepare('vm list --search 10.0.0.1')).toMatch(/^No VM matches/);
  await rest();
});
