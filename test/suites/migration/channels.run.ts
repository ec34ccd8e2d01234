// Breaks an encrypted multifd migration of a real QEMU at many moments, from the handshakes to the last pages. The source
// must run on each time, and migrate in the end.

import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { beforeAll, expect, test } from 'vitest';
import { listPids, mentions, readArguments } from '../../../src/lab/infra/processes.ts';
import { multifdChannelCount } from '../../../src/qemu/migration/encryption.ts';
import { runFiles } from '../../../src/qemu/run-files.ts';
import { askQemu, qemuDriver } from '../../machine/qemu/hardware-support.ts';
import { tempFolder, until } from '../../machine/qemu/support.ts';
import { beginMigration, migrate, twoHosts } from '../../support/guest-migration.ts';
import {
  clock,
  disk,
  events,
  farMs,
  launchOf,
  needGuestImage,
  untilItCounts,
} from '../../support/guests.ts';

beforeAll(needGuestImage);

const faults = ['abort', 'target dies', 'target freezes', 'daemon ends'] as const;
/** Numbers are milliseconds after the start. */
const moments = [0, 2, 5, 10, 20, 60, 'converged', 'finishing'] as const;

test('the source survives each fault at each moment', { timeout: 900_000 }, async ({
  onTestFinished,
}) => {
  const [one, two] = await twoHosts(qemuDriver);
  const { socket } = await disk(tempFolder());
  const launch = launchOf(null, { disks: [{ name: 'disk0', socket }] });
  const files = runFiles(one.runDir, launch.vm);
  const renewed = () => ({ ...launch, deadlineMs: clock.now() + farMs });
  let guest = await one.driver.start(launch);
  await untilItCounts(events(guest));
  onTestFinished(({ task }) => {
    if (task.result?.state === 'fail') console.error(readFileSync(files.guestLog, 'utf8'));
  });

  for (const fault of faults) {
    for (const moment of moments) {
      guest.extend(clock.now() + farMs);
      const { arrived, incoming, outgoing } = await beginMigration(guest, one, two, renewed());
      expect(incoming.endpoint).toHaveProperty('encryption.multifdChannels', multifdChannelCount());
      if (typeof moment === 'string') await outgoing.converged();
      else if (moment > 0) await sleep(moment);
      if (moment === 'finishing') await Promise.race([outgoing.finish(), sleep(1)]);
      if (fault === 'target dies') await arrived.kill();
      if (fault === 'target freezes') await arrived.pause();
      if (fault === 'daemon ends') {
        await guest.detach();
        [guest] = await one.restart();
        await guest.resume(clock.now() + farMs);
      } else await outgoing.abort();
      expect((await askQemu(files, 'query-status')).status, `${fault} at ${moment}`).toBe(
        'running',
      );
      await arrived.kill();
    }
  }

  await untilItCounts((await migrate(guest, one, two, renewed())).seen);
  const isRelay = (args: readonly string[]) =>
    args[1]?.startsWith('--relay') && [one, two].some(({ runDir }) => mentions(args, runDir));
  await until(
    () =>
      !listPids()
        .map((pid) => readArguments(pid))
        .some(isRelay),
  );
});
