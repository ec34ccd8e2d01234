// Sites in the command line, in VM files and in the provider, with bad input. The manual's test has the usual course.

import { expect, it } from 'vitest';
import { type Configuration, SimulatedTofu } from '../declarative/simulated-tofu.ts';
import { served } from './served-cluster.ts';

it('names what is wrong with a site, and changes nothing then', async () => {
  const { run, json, addVm, file } = await served();
  const error = async (line: string) => {
    const { status, err } = await run(line);
    expect(status, line).not.toBe(0);
    return err;
  };
  await addVm('web');
  expect(await error('site set East! host-1')).toContain("'East!' is invalid");
  expect(await error('site set east host-1 host-9')).toContain('There is no host host-9');
  expect(await error('site maintenance on east')).toContain('No host has a site.');
  expect(await error('cluster admission --site-failure yes')).toContain('site set SITE HOST');
  expect(await error('vm set web --separate-by site')).toContain('no anti-affinity group');
  expect(await error('vm set web --affinity required=yes')).toContain('site=SITE');
  await run('site set east host-1 host-2');
  expect(await error('vm set web --affinity site=west')).toContain('they are in east');
  expect(await error('site maintenance on east')).toContain('web would lose the majority');

  const vm = 'name: db\nmemory: 96MiB\ndisks: [1MiB]\nantiAffinity: db\nseparateBy: site\n';
  const apply = (affinity: string) => `apply -f ${file('db.yaml', `${vm}affinity: ${affinity}\n`)}`;
  expect(await error(apply('{required: true}'))).toContain('at least one host, or else `sites`');
  await run(apply('{sites: [east]}'));
  expect((await run(apply('{sites: [east]}'))).out).toContain('1 unchanged');
  expect((await run(apply('{sites: [east], required: true}'))).out).toContain(
    'site=east (required)',
  );
  await run('vm clone db copy');
  const { affinity, separateBy } = (await json('vm show copy')).spec;
  expect([affinity, separateBy]).toEqual([
    { hosts: [], sites: ['east'], required: true },
    undefined,
  ]);
  await run('vm set db --unset anti-affinity --affinity host-3:1,required=no --affinity site=east');
  expect((await run('vm show db')).out).toMatch(/Preferred hosts +host-3:1, site=east\n/);
  await run('ha preferred-site east');
  expect(await error('site unset host-1 host-2')).toContain(
    'in site east, which is the preferred site and is required by VM copy',
  );
  expect(await json('site list')).toMatchObject([{ name: 'east', hosts: ['host-1', 'host-2'] }]);
  const lapsed =
    'Site east has no host for VMs, but is the preferred site and is required by VM copy';
  expect((await run('site set north host-1 host-2 --force')).err).toBe(`Warning: ${lapsed}\n`);
  const problem = async () =>
    (await json('cluster status')).problems.find(({ code }) => code === 'site-empty');
  expect(await problem()).toMatchObject({
    title: lapsed,
    fix: expect.stringContaining('`holdfast site set east HOST`'),
  });
  await run('ha preferred-site north');
  await run('vm set copy --affinity site=north,required=yes');
  expect(await problem()).toBeUndefined();
  await run('site unset host-1 host-2 --force');
  expect(await json('site list')).toEqual([]);
});

it('the provider names a site and a VM that requires it in one run, and notices drift', async () => {
  const { cluster, socketPath, manager } = await served();
  cluster.allowViolation('removed-by-user');
  const tofu = new SimulatedTofu(socketPath);
  async function apply(configuration: Configuration): Promise<void> {
    const plan = await tofu.plan(configuration);
    expect(plan.errors).toBe('');
    expect((await plan.apply()).errors).toBe('');
    const { errors, changes } = await tofu.plan(configuration);
    expect({ errors, changes }).toEqual({ errors: '', changes: {} });
  }
  const site = { 'holdfast_host_site.one': { host: 'host-2', site: 'east' } };
  const rules = {
    affinity: { sites: ['east'], required: true },
    separate: ['db'],
    separateBy: 'site',
  };
  const disks = { boot: { sizeBytes: 2 ** 20 } };
  const web = { 'holdfast_vm.web': { name: 'web', memoryBytes: 2 ** 26, disks, ...rules } };
  expect((await tofu.plan(web)).errors).toContain('is in site east');
  await apply({ ...site, ...web });
  expect(cluster.running('web')).toEqual(['host-2']);
  await apply(site);
  await manager.sites.set('host-2', { site: 'west' });
  await apply(site);
  expect(manager.sites.list()).toMatchObject([{ name: 'east', hosts: ['host-2'] }]);
  await apply({});
  expect(manager.sites.list()).toEqual([]);
});
