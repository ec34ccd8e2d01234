// The proofs that a VM with a disk on NFS or a SAN needs before it starts on another host.

import { beforeEach, describe, expect, it } from 'vitest';
import type { VmRequest } from '../../../../src/manager/api.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { pathWritersKey, readPathWriters } from '../../../../src/model/storage/path-writers.ts';
import { pathDisks, runnerService } from '../../../../src/model/vm/vm.ts';
import type { Task } from '../../../../src/schema/tasks.ts';
import { nfsLeaseMs } from '../../../../src/simulator/world/disk/shared-disk.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { ended } from '../tasks/support.ts';

const lun = '/dev/san/web';
const nfs3 = '/nfs3/web.img';
const nfs4 = '/nfs4/web.img';
let cluster: Cluster;

const manager = (host = 'host-3') => cluster.machine(host).manager;
const web = () => manager().vm('web');
const writers = () =>
  readPathWriters(cluster.ledger.namespace(web().id)?.metadata[runnerService]?.[pathWritersKey]);
const why = () => cluster.wait(manager().why.vm('web'));
const confirmOff = (host: string) => cluster.wait(manager().confirmOff(host));
const warnings = () => manager().status().warnings;
const runsElsewhere = () => cluster.running('web').some((host) => host !== 'host-1');

beforeEach(async () => {
  cluster = await Cluster.started({ hosts: 4 });
});

async function run(path: string, request: Partial<VmRequest> = {}): Promise<void> {
  await cluster.runWeb({ disks: [{ path }], ...request });
  await cluster.until(() => web().protection.status === 'protected', 10_000);
}

/** Returns when the kernel of the host keeps a request of the guest. */
async function pullCable(host = 'host-1'): Promise<void> {
  cluster.world.isolate('both', host);
  await cluster.until(() => cluster.machine(host).guest('web').paths.client.hasKeptRequests, 3000);
}

async function expectWrites(): Promise<void> {
  await cluster.until(() => cluster.running('web').length === 1, 30_000);
  const before = cluster.writes('web');
  await cluster.run(5000);
  expect(cluster.writes('web')).toBeGreaterThan(before + 10);
  expect(writers().filter(({ isOff }) => !isOff)).toMatchObject([
    { host: cluster.running('web')[0], epoch: web().epoch },
  ]);
  cluster.assertSafe();
}

describe('a VM on a SAN', () => {
  it('waits without its lock while its host is cut off, and resumes there', async () => {
    await run(lun);
    const { epoch } = web();
    await pullCable();
    await cluster.run(200_000);
    expect(web().epoch).toBe(epoch);
    expect(manager().status().waiting).toMatchObject([
      { name: 'web', text: `its former guest on host-1 may still write to ${lun}` },
    ]);
    const { reason, findings } = await why();
    expect(reason).toBe('fence');
    expect(findings[0]?.actions[0]?.command).toBe('holdfast host confirm-off host-1');
    await expect(cluster.wait(manager().startVm('web', {}))).rejects.toMatchObject({
      code: 'storage-unavailable',
      hint: expect.stringContaining('holdfast host confirm-off host-1'),
    });
    cluster.world.heal('both');
    await expectWrites();
    expect(cluster.boots('web')).toBe(1);
  });

  it('restarts when an admin states that its host is off, but not on that statement again', async () => {
    await run(lun);
    await expect(confirmOff('host-1')).rejects.toMatchObject({ code: 'conflict' });
    await expect(confirmOff('host-9')).rejects.toMatchObject({ code: 'unknown-host' });
    cluster.machine('host-1').crash();
    await cluster.run(20_000);
    expect(await confirmOff('host-1')).toEqual({ host: 'host-1', vms: ['web'] });
    await expectWrites();

    await cluster.machine('host-1').boot();
    await cluster.run(10_000);
    await cluster.wait(manager().stopVm('web', {}));
    expect(writers()).toEqual([]);
    await cluster.wait(manager().startVm('web', { on: hostId('host-1') }));
    await cluster.run(5000);
    await pullCable();
    await cluster.run(60_000);
    expect(runsElsewhere()).toBe(false);
  });

  it('restarts when its host has rebooted', async () => {
    await run(lun);
    cluster.machine('host-1').crash();
    await cluster.run(30_000);
    expect(cluster.running('web')).toEqual([]);
    await cluster.machine('host-1').boot();
    await expectWrites();
  });

  it('restarts when a host that has lost its record, but not the SAN, has ended the guest', async () => {
    await run(lun, { hosts: ['host-1', 'host-2', 'host-3'].map(hostId) });
    await cluster.wait(manager().ha.setSecondPath(false));
    cluster.world.partition('storage', [
      ['host-1', 'host-4'],
      ['host-2', 'host-3'],
    ]);
    await cluster.until(runsElsewhere, 30_000);
    expect(cluster.machine('host-1').virtual.guest('web')).toBeNull();
    await expectWrites();
  });

  it('waits for a killed guest whose write is still in the kernel, also after a daemon restart', async () => {
    await run(lun, { isolationResponse: 'kill' });
    await cluster.wait(manager().ha.setSecondPath(false));
    cluster.world.isolate('storage', 'host-1');
    await cluster.run(30_000);
    cluster.machine('host-1').killDaemon();
    await cluster.machine('host-1').boot();
    await cluster.run(60_000);
    expect(cluster.machine('host-1').guest('web').state).toBe('exited');
    expect(cluster.running('web')).toEqual([]);
    cluster.world.heal('both');
    await expectWrites();
  });

  it('restarts when the fence agent has switched its host off', async () => {
    await run(lun);
    cluster.machine('host-1').virtual.addFenceAgent();
    await cluster.run(60_000);
    await pullCable();
    await cluster.until(runsElsewhere, 40_000);
    expect(cluster.machine('host-1').virtual.isPowered).toBe(false);
    cluster.world.heal('both');
    await expectWrites();
  });

  it('keeps its host on while HA is disarmed, and waits while the agent fails', async () => {
    await run(lun);
    const { virtual } = cluster.machine('host-1');
    virtual.addFenceAgent();
    virtual.isControllerUp = false;
    await cluster.run(60_000);
    await pullCable();
    await cluster.run(120_000);
    expect(runsElsewhere()).toBe(false);
    cluster.world.heal('both');
    await expectWrites();

    virtual.isControllerUp = true;
    await cluster.wait(manager().ha.disarm({}));
    await pullCable();
    await cluster.run(120_000);
    expect(virtual.isPowered).toBe(true);
  });

  it('restarts at once if it is unfenced, and then a late write lands', async () => {
    await run(lun);
    await pullCable();
    await cluster.run(20_000);
    await cluster.wait(manager().changeVm('web', { disks: { disk0: { unfenced: true } } }));
    await cluster.until(runsElsewhere, 10_000);
    await cluster.run(2000);
    cluster.world.heal('both');
    await cluster.run(2000);
    expect(() => cluster.assertSafe()).toThrow('no-stale-write');
    cluster.allowViolation('no-stale-write');
  });

  it('cannot lose its disk to another VM while its former guest may write', async () => {
    await run(lun, { disks: [{ sizeBytes: 4 * MiB }, { path: lun }] });
    cluster.machine('host-1').crash();
    await cluster.run(20_000);
    await cluster.wait(manager().stopVm('web', {}));
    const refusal = `its former guest on host-1 may still write to ${lun}`;
    await expect(cluster.wait(manager().removeVm('web'))).rejects.toThrow(refusal);
    await expect(
      cluster.wait(manager().moveDisk('web', 'disk1', { to: 'builtin' }, null)),
    ).rejects.toThrow(refusal);
    const task = await cluster.wait(manager().removeDisk('web', 'disk1', null));
    await cluster.run(2000);
    expect((await cluster.wait(manager().tasks.get(task.id))).error?.message).toContain(refusal);
    expect((await why()).reason).toBe('fence');

    // A host that is removed may still run.
    await cluster.wait(manager().removeHost('host-1', { force: true }));
    await expect(cluster.wait(manager().startVm('web', {}))).rejects.toThrow(refusal);
    await confirmOff('host-1');
    await cluster.run(1000);
    await cluster.wait(manager().removeVm('web'));
  });

  it.each(['purges', 'keeps'])(
    'cannot lose its disk to a revert that %s the present state meanwhile',
    async (how) => {
      const outcome = async (task: Promise<Task>) =>
        (await ended(cluster, manager(), task)).error?.message;
      const revert = () =>
        outcome(manager().snapshots.revert('web', 'one', false, null, how === 'purges'));
      await cluster.makeWeb({ disks: [{ sizeBytes: 4 * MiB }] });
      await outcome(manager().snapshots.create('web', { name: 'one' }, null));
      await outcome(manager().addDisk('web', { path: lun }, null));
      await cluster.machine('host-1').startVm('web');
      await cluster.run(3000);
      cluster.machine('host-1').crash();
      await cluster.run(20_000);
      await cluster.wait(manager().stopVm('web', {}));
      expect(await revert()).toContain(`its former guest on host-1 may still write to ${lun}`);
      expect(web().spec.snapshots).toMatchObject([{ state: 'ready' }]);
      await confirmOff('host-1');
      await cluster.run(1000);
      expect(await revert()).toBeUndefined();
      expect(pathDisks(web().spec.disks)).toEqual([]);
    },
  );

  it('needs a proof only for the target after a migration', async () => {
    await run(lun);
    await cluster.wait(manager().migrations.start('web', { to: hostId('host-4') }));
    await cluster.until(() => cluster.running('web').includes(hostId('host-4')), 30_000);
    cluster.machine('host-1').crash();
    await expectWrites();
    await cluster.wait(manager().rebootVm('web'));
    await expectWrites();
    await pullCable('host-4');
    await cluster.run(30_000);
    expect((await why()).findings[0]?.hosts).toEqual(['host-4']);
  });

  it('is listed again if its guest resumes after a false statement', async () => {
    await run(lun);
    await cluster.wait(manager().ha.disarm({}));
    await pullCable();
    await cluster.run(20_000);
    await confirmOff('host-1');
    cluster.world.heal('both');
    await expectWrites();
    expect(cluster.boots('web')).toBe(1);
  });

  it('is known beforehand not to restart by itself, until its host has a fence agent', async () => {
    const request = { name: 'db', memoryBytes: 96 * MiB, disks: [{ path: '/dev/san/db' }] };
    const { warning } = await cluster.wait(manager().createVm(request));
    expect(warning).toContain('VM db will not restart by itself after a host failure');
    await run(lun);
    const whatIf = async () =>
      (await cluster.wait(manager().capacity.whatIf({ hosts: ['host-1'] }))).failures[0];
    expect(warnings().map(({ code }) => code)).toEqual(['vm-needs-fence']);
    expect(await whatIf()).toMatchObject({ restarted: 0, lost: [{ name: 'web', cause: 'fence' }] });
    expect((await cluster.wait(manager().showVm('web'))).survival?.cause).toBe('fence');
    expect((await why()).findings.map(({ reason }) => reason)).toContain('needs-fence');

    cluster.machine('host-1').virtual.addFenceAgent();
    await cluster.run(5000);
    expect(warnings()).toEqual([]);
    expect(await whatIf()).toMatchObject({ restarted: 1, lost: [] });
  });
});

it('asks for no fence agent for a VM that is bound to its host', async () => {
  const affinity = { hosts: [hostId('host-1')], required: true };
  const request = { name: 'db', memoryBytes: 96 * MiB, disks: [{ path: '/dev/db' }], affinity };
  expect((await cluster.wait(manager().createVm(request))).warning).toBeUndefined();
  await run(lun, { affinity });
  expect(warnings()).toEqual([]);
});

describe('a VM on NFS', () => {
  it('restarts on NFS 4 when the server has released the lock, and refuses the late write', async () => {
    await run(nfs4);
    cluster.machine('host-1').virtual.addFenceAgent();
    await cluster.run(60_000);
    const { epoch } = web();
    await pullCable();
    await cluster.run(nfsLeaseMs - 5000);
    expect(web().epoch).toBe(epoch);
    expect((await why()).summary).toContain('the NFS server still keeps the lock');
    await cluster.until(runsElsewhere, 10_000);
    await cluster.run(2000);
    cluster.world.heal('both');
    await expectWrites();
    expect(cluster.machine('host-1').virtual.isPowered).toBe(true);
  });

  it('has no warning on NFS 4, also after a migration', async () => {
    const request = { name: 'db', memoryBytes: 96 * MiB, disks: [{ path: '/nfs4/db' }] };
    expect((await cluster.wait(manager().createVm(request))).warning).toBeUndefined();
    await run(nfs4);
    await cluster.wait(manager().migrations.start('web', { to: hostId('host-4') }));
    await cluster.until(() => cluster.running('web').includes(hostId('host-4')), 30_000);
    await expectWrites();
    expect(writers()).toMatchObject([{ locked: ['disk0'] }]);
    expect(warnings()).toEqual([]);
  });

  it('waits if only one of its disks is on NFS 4', async () => {
    await run(nfs4, { disks: [{ path: nfs4 }, { path: lun }] });
    await pullCable();
    await cluster.run(3 * nfsLeaseMs);
    expect(runsElsewhere()).toBe(false);
  });

  it('goes without the NFS 3 lock of a host that is off, until that host is back', async () => {
    await run(nfs3);
    cluster.machine('host-1').crash();
    await cluster.run(20_000);
    await confirmOff('host-1');
    await expectWrites();
    await cluster.wait(manager().stopVm('web', {}));
    await cluster.wait(manager().startVm('web', {}));
    expect(writers()).toMatchObject([{ host: 'host-1', isOff: true }, {}]);
    await cluster.machine('host-1').boot();
    await cluster.until(() => writers().length === 1, 20_000);
  });
});
