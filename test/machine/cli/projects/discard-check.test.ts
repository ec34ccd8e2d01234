// `GET /v1/vms/:vm/check` foretells the outcome of the request that it stands for.

import { describe, expect, it } from 'vitest';
import { storage, WebOnCeph } from '../../../virtual/cluster/ceph/web-on-ceph.ts';
import { password } from '../access/remote-host.ts';
import { twoProjects, type World } from './two-projects.ts';

const changes = {
  remove: () => ['DELETE /v1/vms/web'],
  'remove-disk&of=disk1': () => ['DELETE /v1/vms/web/disks/disk1'],
  'remove-snapshot&of=first': () => ['DELETE /v1/vms/web/snapshots/first'],
  'revert&of=first': () => ['POST /v1/vms/web/snapshots/first/revert', { removeLater: true }],
  restore: (backup: string) => [
    'POST /v1/vms/web/restore',
    { repository: 'nas', backup, removeSnapshots: true },
  ],
};

const states = {
  'is off': [],
  runs: ['vm start web'],
  'is locked against removal': ['vm set web --removal-lock yes'],
  'has no recycle bin': ['bin keep 0'],
  'has an item that builds on the snapshot': ['snapshot revert web first'],
  'has an item that builds on a later snapshot': [
    'snapshot create web second',
    'snapshot revert web second',
  ],
  'has the disk only in a snapshot': ['disk remove web/disk1'],
  'is on Ceph, with a removed disk': ['disk remove web/disk1'],
};

async function worldWith(lines: readonly string[], isOnCeph = false) {
  const world = await twoProjects(
    undefined,
    isOnCeph ? (await WebOnCeph.empty()).cluster : undefined,
  );
  world.cluster.allowViolation('removed-by-user'); // it knows only the requests of scenarios
  await world.access.users.create({ name: 'root', role: 'admin', password });
  const root = world.as(await world.access.logins.login('root', password, 'set-up'));
  const disk = isOnCeph ? `size=4M,storage=${storage}` : '4M';
  for (const line of [
    `vm create web --memory 96M --disk ${disk} --disk ${disk}`,
    ...(isOnCeph ? [] : ['backup create web --to nas']),
    'snapshot create web first',
    ...lines,
  ])
    expect(await world.run(line)).toMatchObject({ status: 0 });
  const [backup] = (await root('GET /v1/backups?repository=nas')).body.backups ?? [];
  return { world, root, backup: backup?.id };
}

async function outcomeOf(world: World, { status, body }) {
  const { error, result } =
    status === 202 ? await world.ended(body) : { error: null, result: body };
  const refusal = status >= 400 ? body : error;
  if (refusal) return { code: refusal.code, kind: refusal.details?.kind };
  return { isKept: Boolean(result.keepMs ?? result.binItem) };
}

function agreed([line, body], { body: { fingerprint } }) {
  if (fingerprint === undefined) return [line, body];
  return body ? [line, { ...body, fingerprint }] : [`${line}?fingerprint=${fingerprint}`];
}

describe.each(Object.entries(states))('a VM that %s', (state, lines) => {
  const isOnCeph = state.includes('Ceph');
  // The simulated cluster on Ceph has no repository that keeps backups.
  const tried = Object.entries(changes).filter(([change]) => !isOnCeph || change !== 'restore');
  it.each(tried)('%s', async (change, request) => {
    const { world, root, backup } = await worldWith(lines, isOnCeph);
    const before = (await root('GET /v1/vms/web')).body.spec;
    const checked = await root(`GET /v1/vms/web/check?change=${change}`);
    const forecast = await outcomeOf(world, checked);
    expect((await root('GET /v1/vms/web')).body.spec).toEqual(before);
    expect(forecast).toEqual(
      await outcomeOf(world, await root(...agreed(request(backup), checked))),
    );
  });
});

it.each(Object.entries(changes))(
  'refuses %s with an outdated fingerprint',
  async (change, request) => {
    const { world, root, backup } = await worldWith([]);
    const checked = await root(`GET /v1/vms/web/check?change=${change}`);
    for (const line of ['bin keep 0', 'snapshot remove web first', 'snapshot create web first'])
      await world.run(line);
    const before = (await root('GET /v1/vms/web')).body.spec;
    expect(await root(...agreed(request(backup), checked))).toMatchObject({ status: 412 });
    expect((await root('GET /v1/vms/web')).body.spec).toEqual(before);
  },
);

describe.each([[[]], [['vm start web']]])(
  'a task that has waited for its turn, after %j',
  (lines) => {
    async function fingerprinted(...more: string[]) {
      const { world, root } = await worldWith([...more, ...lines]);
      const check = async (query: string) => ({
        fingerprint: (await root(`GET /v1/vms/web/check?change=${query}`)).body.fingerprint,
      });
      const errorsOf = (begun: Promise<{ id: string }>[]) =>
        Promise.all(begun.map(async (task) => (await world.ended(await task)).error?.code));
      return { manager: world.manager, check, errorsOf };
    }

    it('keeps a snapshot that was taken meanwhile', async () => {
      const { manager, check, errorsOf } = await fingerprinted();
      const seen = await check('revert&of=first&purge=true');
      const errors = await errorsOf([
        manager.snapshots.create('web', { name: 'second' }, null),
        manager.snapshots.revert('web', 'first', true, null, true, seen),
      ]);
      expect(errors).toEqual([undefined, 'precondition-failed']);
      expect(manager.vm('web').spec.snapshots).toMatchObject([
        { name: 'first' },
        { name: 'second' },
      ]);
    });

    it('removes its snapshot although another has gone meanwhile', async () => {
      const { manager, check, errorsOf } = await fingerprinted('snapshot create web second');
      const names = ['first', 'second'];
      const seen = await Promise.all(names.map((name) => check(`remove-snapshot&of=${name}`)));
      const begun = names.map((name, i) =>
        manager.snapshots.remove('web', name, null, false, seen[i]),
      );
      expect(await errorsOf(begun)).toEqual([undefined, undefined]);
    });
  },
);

it("names what is missing, and hides the VMs outside a member's projects", async () => {
  const { world, root } = await worldWith([]);
  expect((await root('GET /v1/vms/web/check?change=revert&of=none')).body.message).toContain(
    'none',
  );
  expect((await root('GET /v1/vms/web/check?change=remove&purge=true')).body.keepMs).toBeNull();
  expect((await world.ann('GET /v1/vms/web/check?change=remove')).status).toBe(404);
});

it("foretells that a project's quota refuses an undo or a revert, while the guest runs", async () => {
  const { world, root } = await worldWith([
    'vm set web --project shop --memory 256M',
    'snapshot create web large',
    'snapshot revert web first --remove-later',
    'vm set web --memory 256M',
    'snapshot create web larger',
    'vm set web --memory 96M',
    'project set shop --memory 128M',
    'vm start web',
  ]);
  const [item] = world.manager.bin.list();
  const checks = [`recycle-bin/${item.id}/check`, 'vms/web/check?change=revert&of=larger'];
  const codes = () =>
    Promise.all(checks.map(async (path) => (await root(`GET /v1/${path}`)).body.code));
  expect(await codes()).toEqual(['quota-exceeded', 'quota-exceeded']);
  await world.run('project set shop --memory 256M');
  expect(await codes()).toEqual([undefined, undefined]);
});

it('foretells that another VM has the address of a snapshot, and names it to no member', async () => {
  const card = 'mac=52:54:00:00:00:09';
  const { world, root } = await worldWith([
    `vm set web --project shop --add-nic bridge=br0,vlan=20,${card}`,
    'snapshot create web wired',
    'vm set web --remove-nic nic0',
    `vm create secret --project secret-team --memory 96M --disk 4M --nic bridge=br1,${card}`,
  ]);
  const check = 'GET /v1/vms/web/check?change=revert&of=wired';
  expect((await root(check)).body.message).toContain('in use by nic0 of VM secret');
  const { status, text } = await world.ann(check);
  expect([status, text.includes('secret')]).toEqual([409, false]);
});

it('foretells that an undo fails while the former disks are out of reach', async () => {
  const { world, root } = await worldWith(['snapshot revert web first']);
  await world.crash('host-2', 'host-3');
  const item = `/v1/recycle-bin/${world.manager.bin.list()[0].id}`;
  expect((await root(`GET ${item}/check`)).body.code).toBe('inaccessible');
  expect((await root(`POST ${item}/restore`, {})).status).toBeGreaterThanOrEqual(400);
});
