import { afterEach, expect, it, vi } from 'vitest';
import { fastTimings } from '../../../src/model/settings/timing-profile.ts';
import { GuardClient } from '../../../src/qemu/guest/guard-client.ts';
import { GuestProcess } from '../../../src/qemu/guest/process.ts';
import type { RunFiles } from '../../../src/qemu/run-files.ts';
import { SilentLog } from '../../support/silent-log.ts';
import { VirtualClock } from '../../support/virtual-ports.ts';

afterEach(() => void vi.restoreAllMocks());

it('stops the guest of a silent guard within the safety margin of the fast profile', async () => {
  const guard = {
    // No process has this id, so no signal is sent.
    status: async () => ({ state: 'running', pid: 2 ** 30 }),
    pause: () => new Promise(() => {}),
  };
  vi.spyOn(GuardClient, 'connect').mockResolvedValue(guard as unknown as GuardClient);
  const clock = new VirtualClock();
  const log = new SilentLog();
  const warn = vi.spyOn(log, 'warn');
  const guest = new GuestProcess({
    name: 'web',
    files: { qmpSocket: 'qmp' } as RunFiles,
    clock,
    log,
    isReleased: () => false,
    isObserved: () => true,
    on: { connected() {}, paused() {}, exited() {} },
  });
  await guest.connect();
  void guest.pause();
  await clock.run(fastTimings.safetyMarginMs - 100);
  expect(warn).toHaveBeenCalledWith(expect.stringMatching(/directly/), { vm: 'web' });
});
