// `vm export` as a VM file, `cluster export` and `cluster apply`.

import { expect, it } from 'vitest';
import { twoProjects } from '../projects/two-projects.ts';
import { served } from '../served-cluster.ts';

const secrets = {
  checks: ['exec:one s3cret', 'tcp:22', 'exec:two s3cret'],
  cloudInit: { userData: '#cloud-config\npassword: s3cret\n' },
  boot: 'disk',
  tags: ['prod'],
};

it('keeps the secrets of a VM whose edited file hides them, and says what a new VM lacks', async () => {
  const { addVm, run, json, file } = await served();
  await addVm('web', secrets);
  const { out } = await run('vm export web');
  expect(out).toContain('userData: (hidden)');
  const edited = out.replace('96MiB', '128MiB').replace('exec:(hidden)', 'exec:one s3cret');
  const saved = Buffer.from(`\ufeff${edited.replaceAll('\n', '\r\n')}`, 'utf16le');
  expect((await run(`apply -f ${file('web.yaml', saved)}`)).out).toContain('1 updated');
  expect((await json('vm show web')).spec).toMatchObject({ ...secrets, memoryBytes: 2 ** 27 });

  expect(out).toContain('\nuuid: ');
  const copy = file('copy.yaml', out.replace(/^uuid: .*\n/m, ''));
  const { status, err } = await run(`vm create copy -f ${copy}`);
  expect([status, err]).toEqual([0, expect.stringContaining('does not get cloudInit.userData')]);
  const { spec } = await json('vm show copy');
  expect([spec.checks, spec.cloudInit]).toEqual([['tcp:22'], {}]);
});

it('exports a selection as one file, and never all VMs for a mistyped one', async () => {
  const { addVm, run, json, file } = await served();
  for (const name of ['web', 'db']) await addVm(name, secrets);
  await addVm('other');
  const { out } = await run('vm export --select tag:prod');
  expect((await run(`apply -f ${file('all.yaml', out)}`)).out).toContain('0 updated, 2 unchanged');
  expect(await json('vm export --select tag:prod')).toMatchObject([
    { name: 'db' },
    { name: 'web' },
  ]);
  for (const wrong of ['--select tag:prd', 'web --select tag:prod', 'web --snapshot a', '--force'])
    expect(await run(`vm export ${wrong}`)).toMatchObject({
      status: expect.toSatisfy(Boolean),
      out: '',
    });
});

it("gives a second cluster the first one's settings, projects and users, and no secret", async () => {
  const [first, second] = [await twoProjects(), await twoProjects()];
  const changes = [
    [
      'POST /v1/policies',
      { name: 'gold', failuresToTolerate: 1, thick: true, limits: { iops: 9 } },
    ],
    ['POST /v1/policies/gold/default', {}],
    ['POST /v1/device-pools', { name: 'gpu', bus: 'pci', description: 'no' }],
    ['POST /v1/users', { name: 'zoe', role: 'operator', password: 'a long s3cret password' }],
    ['PUT /v1/users/ann/role', { role: 'viewer' }],
    [
      'POST /v1/projects',
      { name: 'lab', networks: ['br0:10-20'], filter: 'mac', quota: { cpus: 8 } },
    ],
    ['POST /v1/projects/lab/grant', { user: 'zoe', role: 'viewer' }],
    ['POST /v1/projects/shop/grant', { group: 'CN=Ops, O=x', role: 'operator' }],
    [
      'POST /v1/firewall-groups',
      { name: 'ssh', project: 'lab', rules: [{ direction: 'in', action: 'allow' }] },
    ],
    ['POST /v1/webhooks', { name: 'chat', url: 'http://127.0.0.1:9/s3cret', events: ['drill.*'] }],
    ['PATCH /v1/cluster/admission', { hostFailures: 1, action: 'refuse' }],
    ['PUT /v1/cluster/balance/auto', { vms: true }],
    ['PUT /v1/cluster/balance/disks/auto', { disks: false }],
    ['PATCH /v1/cluster/migration', { maxDowntimeMs: 500 }],
    ['PUT /v1/ha/grace', { graceMs: 0 }],
    ['PUT /v1/ha/vote-retreat', { enabled: false }],
    ['PATCH /v1/cluster/repair', { priority: 'high' }],
    ['PUT /v1/cluster/repair/partial-replicas', { enabled: false }],
    ['PUT /v1/cluster/recycle-bin', { keepMs: 0 }],
    ['PUT /v1/cluster/snapshot-warning', { afterMs: 0 }],
    ['PUT /v1/cluster/audit-retention', { keepMs: 400 * 86_400_000 }],
    ['PUT /v1/second-factor', { required: true }],
  ] as const;
  for (const [route, body] of changes) {
    const reply = await first.send(route, JSON.stringify(body));
    expect(reply.status, `${route}: ${reply.body}`).toBeLessThan(300);
  }
  const anyPort = (text: string) => text.replace(/ {2}remoteAccess:\n.*\n.*\n/, '');
  const exported = async ({ run }: typeof first) => anyPort((await run('cluster export')).out);
  const text = await exported(first);
  expect(text).toContain('# - webhooks');
  expect(text).not.toMatch(/s3cret|scrypt|argon|hash/);
  const path = second.file('cluster.yaml', text);

  const before = await exported(second);
  const dry = await second.run(`cluster apply ${path} --dry-run`);
  expect(dry.out, dry.err).toContain('project lab: create');
  const wrong = second.file('wrong.yaml', text.replace('role: operator', 'role: root'));
  expect(await second.run(`cluster apply ${wrong}`)).toMatchObject({ status: 2, out: '' });
  expect(await exported(second)).toBe(before);

  const { status, out, err } = await second.run(`cluster apply ${path}`);
  expect([status, err], out).toEqual([0, expect.stringContaining('user set-password')]);
  const content = (file: string) => file.replace(/^#.*\n/gm, '');
  expect(content(await exported(second))).toBe(content(text));
  expect((await second.run(`cluster apply ${path}`)).out).toMatch(/^0 created, 0 updated/);
});

it('applies the rest of a cluster file if an entry fails', async () => {
  const { run, file, json } = await twoProjects();
  const text = 'settings: {defaultStorage: {storage: ceph}, recycleBin: {keepMs: 0}}\n';
  const { status, err } = await run(`cluster apply ${file('cluster.yaml', text)}`);
  expect([status, err]).toEqual([1, expect.stringContaining('failed for setting defaultStorage.')]);
  expect((await json('cluster export')).settings.recycleBin).toEqual({ keepMs: 0 });
});
