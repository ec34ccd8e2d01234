// `holdfast firewall`. The manual's examples have its usual course.

import { expect, it, vi } from 'vitest';
import { counterOf } from '../../../src/model/network/firewall.ts';
import { served } from './served-cluster.ts';

it('reads rules from a file, names the line of a mistake, and never empties a group by accident', async () => {
  const { run, file } = await served();
  const rules = 'in allow tcp 22 from 192.0.2.0/24 # "office" <b>\nout drop proto=47\n';
  await run(`firewall create ssh --file ${file('ssh.rules', `# SSH\r\n\r\n${rules}`)}`);
  for (const [content, said] of [
    ['# ports\nin allow\nin allow tcp 9-1\n', 'bad.rules:3: expected a port'],
    ['in allow\nin permit\n', 'bad.rules:2: a rule begins'],
    ['\n', 'give --empty'],
    ['in permit\n'.repeat(20_000), 'bad.rules has 20000 rules, and a group has at most 100.'],
    ['in permit\n'.repeat(100), 'bad.rules: and 90 more'],
  ] as const) {
    const result = await run(`firewall set ssh --file ${file('bad.rules', content)}`);
    expect(result).toMatchObject({ status: 2, err: expect.stringContaining(said) });
    expect(result.err.split('\n').length).toBeLessThan(15);
  }
  expect((await run('firewall remove-rule ssh 3')).err).toContain('has 2 rules');
  expect((await run('firewall add-rule ssh in drop --at 4')).err).toMatch(/--at: .* from 1 to 3/);
  expect((await run('firewall add-rule ssh in drop --at 999')).err).toContain('of a rule');
  expect((await run('firewall add-rule ssh in drop from ::1-::9')).err).toContain('CIDR');
  expect((await run('firewall export ssh')).out).toBe(rules);
  await run('firewall set ssh --empty');
  expect((await run('firewall export ssh')).out).toBe('');
});

it('attaches to one card in order, and leaves its defaults after a detach', async () => {
  const { run, addVm, manager } = await served();
  for (const name of ['one', 'two']) await run(`firewall create ${name}`);
  await addVm('web', { nics: [{ bridge: 'br0' }, { bridge: 'br1', firewall: { out: 'drop' } }] });
  expect((await run('firewall attach one web')).err).toContain('--nic: nic0, nic1');
  await run('firewall attach one web --nic nic1');
  await run('firewall attach two web --nic nic1 --first');
  expect((await run('firewall attach two web --nic nic1')).out).toContain(': two, one.');
  for (const name of ['one', 'two']) await run(`firewall detach ${name} web --nic nic1`);
  const { nics } = manager.vm('web').spec;
  expect(nics?.[1]).toMatchObject({ firewall: { groups: [], in: 'drop', out: 'drop' } });
  expect((await run('firewall remove one')).status).toBe(0);

  expect((await run('vm show web')).out).toContain('model=virtio,in=drop,out=drop');
  expect((await run('vm set web --set-nic nic1,firewall=none,in=drop')).status).toBe(2);
  expect((await run('vm set web --set-nic nic1,firewall=none')).err).toContain(
    'no firewall any more',
  );
  expect((await run('firewall create none')).err).toContain('has no firewall');
});

it('adopts the group of a former project under another name', async () => {
  const { run, json, addVm, cluster, manager } = await served();
  await cluster.wait(manager.projects.create('shop', { networks: ['br0'] }));
  await run('firewall create sg --project shop');
  await addVm('web', { project: 'shop', nics: [{ bridge: 'br0', firewall: { groups: ['sg'] } }] });
  expect((await run('vm set web --unset project')).err).toContain('adopt sg web --as NAME');
  expect((await run('firewall adopt sg --replace')).err).toContain('sg belongs to project shop');
  expect((await run('firewall adopt sg --as own --project shop')).err).toContain('would belong');
  expect((await run('firewall adopt sg web --as own')).out).toContain('own now applies to web');
  expect(await json('firewall orphans')).toEqual([]);
});

it('says that a change is in force only of guests that have confirmed it', async () => {
  const { run, addVm, cluster } = await served();
  await run('firewall create sg');
  const nics = [{ bridge: 'br0', firewall: { groups: ['sg'] } }];
  for (const name of ['near', 'far', 'off']) await addVm(name, { nics, protected: false });
  await run('vm start near --on host-1');
  await run('vm start far --on host-3');
  cluster.machine('host-3').crash();
  expect((await run('firewall add-rule sg in drop')).out).toMatch(
    /in force on 1 VM.\n1 VM will have it from the next start.\n1 VM may not have/,
  );
  expect((await run('firewall show sg')).out).toMatch(/far \(nic0\), .* older rules/);
  expect((await run('firewall rename sg new')).out).toContain('in force on 1 VM.');
});

it('sums the counters, and says which hosts are missing from the sum', async () => {
  const { run, json, cluster, crash } = await served();
  const rule = ['--rule', 'in allow icmp'];
  await run(['firewall', 'create', 'ping', ...rule, ...rule]);
  const { id, rules } = await json('firewall show ping');
  for (const { virtual } of cluster.machines)
    virtual.ruleCounts = { [counterOf(id, rules[0])]: { packets: 2, bytes: 100 } };
  await crash('host-3');
  expect((await json('firewall show ping')).counters).toMatchObject({
    rules: [{ packets: 4, bytes: 200 }, { packets: 0 }],
    silentHosts: ['host-3'],
  });
  expect((await run('firewall show ping')).out).toContain('host-3, which did not answer');
});

it('marks a host that cannot load the rules, until it can', async () => {
  const { run, runVm, cluster } = await served();
  await run('firewall create http');
  await runVm('web', 'host-2', { nics: [{ bridge: 'br0', firewall: { groups: ['http'] } }] });
  const loading = vi.spyOn(cluster.machine('host-2').guest('web').devices, 'portRules', 'set');
  loading.mockImplementation(() => {
    throw new Error('nft is out of memory');
  });
  const { out } = await run('firewall show http');
  expect(out).toContain('web (nic0), but host-2 has failed to load the rules');
  expect(out).toMatch(/On host-2: .*nft is out of memory/);
  loading.mockRestore();
  expect((await run('firewall show http')).out).not.toContain('host-2');
});
