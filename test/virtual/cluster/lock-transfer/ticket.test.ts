// A takeover that is delayed must not resume memory that is older than the disks. The lock alone does not prevent that:
// it still names the source and its epoch after the guest has continued there.

import { afterEach, expect, it, vi } from 'vitest';
import { GuestHandle } from '../../../../src/simulator/world/guest/guest-handle.ts';
import { LockTransfer } from '../../../../src/storage/lock/transfer.ts';
import { mustBeCalled } from '../../../support/must-happen.ts';
import { Migrating } from './support.ts';

afterEach(() => void vi.restoreAllMocks());

/** Holds the target's takeover back, as a slow network or device would. Returns the function that lets it go on. */
function delayTakeover(): () => void {
  const { takeOver } = LockTransfer.prototype;
  let release = () => {};
  const released = new Promise<void>((resolve) => {
    release = resolve;
  });
  mustBeCalled(vi.spyOn(LockTransfer.prototype, 'takeOver')).mockImplementation(async function (
    this: LockTransfer,
    ...request
  ) {
    await released;
    return takeOver.apply(this, request);
  });
  return release;
}

it.each(['the same', 'a restarted'])(
  'is refused after %s daemon has resumed the guest',
  async (daemon) => {
    const web = await Migrating.setUp({ vm: { protected: false } });
    const { cluster, source } = web;
    const { epoch } = source.guest('web');
    const release = delayTakeover();
    await web.begin();
    await cluster.until(() => web.hasReached('migration.taking'), 2000);
    if (daemon === 'a restarted') {
      source.killDaemon();
      await source.boot();
    }
    await cluster.until(() => source.isRunning('web'), 5000);
    await web.expectWorking(source, 1, 2);

    // The lease ends for another reason. The VM is not protected, so HA leaves its lock as it is.
    source.crash();
    await cluster.run(4500);
    expect(web.master.manager.vm('web').epoch).toBe(epoch);
    release();
    await cluster.run(500);
    expect(web.hasReached('migration.taken')).toBe(false);
    expect(web.target.virtual.incoming.size).toBe(0);
  },
);

it('is refused if a new daemon has not found the guest paused', async () => {
  const web = await Migrating.setUp();
  const { cluster, source } = web;
  delayTakeover();
  const revoke = vi.spyOn(LockTransfer.prototype, 'revokeTicket');
  await web.begin();
  await cluster.until(() => web.hasReached('migration.taking'), 2000);
  // As after a stray SIGCONT, which the guard has not undone yet.
  vi.spyOn(GuestHandle.prototype, 'state', 'get').mockReturnValue('running');
  const pause = vi.spyOn(GuestHandle.prototype, 'pause').mockImplementation(async () => {
    vi.spyOn(GuestHandle.prototype, 'state', 'get').mockRestore();
  });
  source.killDaemon();
  await source.boot();
  await cluster.until(() => source.isRunning('web'), 5000, 1);
  expect(pause).toHaveBeenCalledTimes(1);
  expect(revoke).toHaveResolvedTimes(1);
  await web.expectWorking(source, 1, 2);
});

it('lets the next attempt wait until the guest of a refused takeover is gone', async () => {
  const web = await Migrating.setUp();
  const { cluster, target } = web;
  const { kill } = GuestHandle.prototype;
  vi.spyOn(LockTransfer.prototype, 'takeOver').mockRejectedValueOnce(new Error('no quorum'));
  vi.spyOn(GuestHandle.prototype, 'kill').mockImplementationOnce(function (this: GuestHandle) {
    return new Promise((resolve) => cluster.world.time.after(3000, () => resolve(kill.call(this))));
  });
  expect((await web.migrate()).phase).toBe('failed');
  expect(await web.migrate()).toMatchObject({ phase: 'completed', error: null });
  await web.expectWorking(target, 1);
});

it('keeps the guest paused until the revocation is committed', async () => {
  const web = await Migrating.setUp();
  const { cluster, source } = web;
  delayTakeover();
  web.at('migration.revoking', () => cluster.world.isolate('storage', source.name));
  const id = await web.begin();
  await cluster.until(() => web.hasReached('migration.revoking'), 5000);
  await cluster.run(1500);
  expect(web.master.manager.vm('web').power).toBe('paused');
  cluster.world.heal('storage');
  await cluster.until(() => source.isRunning('web'), 5000, 1);
  expect(web.hasReached('migration.revoked')).toBe(true);
  expect(await web.ended(id)).toMatchObject({
    phase: 'failed',
    error: `${web.target.name} did not take over within 2 s`,
  });
  await web.expectWorking(source, 1, 2);
});

it('applies the isolation response only to a lock transfer that does not end', async () => {
  const web = await Migrating.setUp({ vm: { isolationResponse: 'kill' } });
  const { cluster, source, target } = web;
  web.at('migration.taking', () => {
    target.virtual.freezeDaemon();
    cluster.world.time.after(1000, () => target.virtual.thawDaemon());
  });
  expect(await web.migrate()).toMatchObject({ phase: 'completed' });
  await web.expectWorking(target, 1);

  web.at('migration.yielded', () => cluster.world.isolate('storage', target.name));
  await web.begin({ to: source.name });
  await cluster.until(() => target.guests.size === 0, 5000);
  await cluster.until(() => cluster.running('web').length === 1, 10_000);
  await web.expectWorking(null, 2);
});
