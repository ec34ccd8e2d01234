// Which private networks a project may use, and what its members see of them.

import { expect, it } from 'vitest';
import { twoProjects } from './two-projects.ts';

it('holds a project to its own private networks, and those that it is allowed by their bridge', async () => {
  const { ann, manager, addVm, run } = await twoProjects();
  const { privateNetworks } = manager;
  const secret = await privateNetworks.create({ name: 'secret-net', project: 'secret-team' });
  const common = await privateNetworks.create({ name: 'common' });
  await addVm('web', { project: 'shop' });
  await run('project set shop --networks *');
  const own = await ann('POST /v1/private-networks', { name: 'own' });
  expect(own.body).toMatchObject({ project: 'shop' });

  const add = async (card: Record<string, string>) => {
    const { status, text } = await ann('PATCH /v1/vms/web', { addNics: [card] });
    return `${status} ${text.replaceAll(Object.values(card)[0]!, 'X')}`;
  };
  expect(await add({ privateNetwork: 'secret-net' })).toBe(await add({ privateNetwork: 'none' }));
  expect(await add({ bridge: secret.bridge })).toBe(await add({ bridge: 'hfn000000000000' }));
  expect(await add({ bridge: secret.bridge, privateNetwork: 'own' })).toMatch(/^403/);
  expect(await add({ bridge: common.bridge })).toMatch(/^403/);
  expect(await add({ privateNetwork: 'own' })).toMatch(/^200/);
  for (const path of ['private-networks', 'hosts', 'cluster'])
    expect((await ann(`GET /v1/${path}`)).text).not.toMatch(new RegExp(`secret|${secret.bridge}`));
  await expect(manager.changeVm('web', { project: 'secret-team' })).rejects.toThrow('may not use');
  const orphan = { name: 'taken', bridge: secret.bridge };
  expect((await ann('POST /v1/private-networks', orphan)).status).toBe(403);

  await run(`project set shop --networks ${common.bridge}`);
  expect(await add({ privateNetwork: 'common' })).toMatch(/^200/);
  expect((await ann('DELETE /v1/private-networks/common')).status).toBe(403);
  expect((await ann('DELETE /v1/private-networks/own')).status).toBe(409);
  await ann('PATCH /v1/vms/web', { nics: { nic0: null } });
  expect((await ann('DELETE /v1/private-networks/own')).status).toBe(200);
  expect((await run('project remove secret-team')).err).toContain('still has private networks');
});
