// `ha preferred-site`, and what the commands show while the link between two sites is lost.

import { expect, it } from 'vitest';
import { Cluster } from '../../support/cluster.ts';
import { served } from './served-cluster.ts';

const rooms = { hosts: 3, sites: ['east', 'west', 'third'], witnesses: ['host-3'] };

it('sets only a site that runs VMs, and puts it into the model for rehearsals', async () => {
  const { run, send } = await served(new Cluster(rooms));
  const errorOf = async (words: string) => (await run(`ha preferred-site ${words}`.trim())).err;
  expect(await errorOf('north')).toContain('The sites are east, third, west.');
  expect(await errorOf('third')).toContain('The site third has only a witness');
  for (const words of ['', 'east --unset']) expect(await errorOf(words)).toContain('either a site');
  expect((await run('ha preferred-site east')).out).toContain('The preferred site is east');
  expect((await run('ha status')).out).toMatch(/Preferred site:? +east/);
  expect(JSON.parse((await send('GET /v1/cluster/model')).body).preferredSite).toBe('east');
  await run('ha preferred-site --unset');
  expect(JSON.parse((await send('GET /v1/ha')).body).preferredSite).toBeNull();
});

it('names the lost link, and calls neither the host beyond it nor its VM down', async () => {
  const { run, send, runVm, cluster } = await served(new Cluster(rooms));
  await runVm('db', 'host-2');
  cluster.world.setLink('both', ['east', 'west'], false);
  await cluster.run(8000);
  const { out } = await run('cluster status');
  expect(out).toContain('warning site-link-lost: The link between the sites east and west is lost');
  expect(out).toMatch(/host-2 +west +beyond lost link/);
  expect(out).toContain('VM db runs at west.');
  expect(JSON.parse((await send('GET /v1/cluster')).body).lostLinks).toMatchObject([
    { sites: ['east', 'west'], inContact: ['host-3'] },
  ]);
});
