// Who may see, use and edit firewall groups.

import { expect, it } from 'vitest';
import { webVm } from '../served-cluster.ts';
import { twoProjects } from './two-projects.ts';

it("lets a member edit only its project's groups, and hides others' VMs and counts", async () => {
  const { ann, manager, addVm } = await twoProjects();
  const at = (method: string, path: string, body?: object) =>
    ann(`${method} /v1/firewall-groups${path}`, body);
  const status = async (...call: Parameters<typeof at>) => (await at(...call)).status;
  const card = (...groups: string[]) => [{ bridge: 'br0', vlan: 20, firewall: { groups } }];
  await manager.firewall.create({ name: 'common' });
  await manager.firewall.create({ name: 'secret-group', project: 'secret-team' });
  expect((await at('POST', '', { name: 'own' })).body).toMatchObject({ project: 'shop' });
  expect(await status('POST', '', { name: 'more', project: 'secret-team' })).toBe(404);
  await addVm('web', { project: 'shop', nics: card('common', 'own') });
  await addVm('secret-db', { nics: card('common') });

  expect((await at('GET', '/common')).body.vms).toMatchObject([{ name: 'web' }]);
  expect(await status('PATCH', '/common', { rules: [] })).toBe(403);
  expect(await status('DELETE', '/common')).toBe(403);
  expect(await status('GET', '/common/counters')).toBe(403);
  expect(await status('PATCH', '/own', { rules: [] })).toBe(200);
  expect(await status('GET', '/own/counters')).toBe(200);

  const attach = async (group: string) => {
    const nicSecurity = { nic0: { firewall: { groups: [group] } } };
    return (await ann('PATCH /v1/vms/web', { nicSecurity })).text.replaceAll(group, 'X');
  };
  expect(await attach('secret-group')).toBe(await attach('no-group'));

  const plan = (name: string, project?: string) =>
    ann('POST /v1/plans', {
      vms: [{ ...webVm, name: 'planned', nics: card(name) }],
      firewallGroups: [{ name, project }],
    });
  for (const name of ['own', 'fresh'])
    expect((await plan(name)).body).toMatchObject([{ action: 'create' }]);
  for (const name of ['common', 'secret-group'])
    expect((await plan(name)).text).toContain('outside project shop');
  expect((await plan('fresh', 'secret-team')).status).toBe(404);

  await addVm('secret-moved', { project: 'shop', nics: card('own') });
  await manager.changeVm('secret-moved', { project: null });
  expect(await status('GET', '/own/counters')).toBe(403);
  expect((await at('PATCH', '/own', { rules: [] })).text).not.toContain('secret');
});
