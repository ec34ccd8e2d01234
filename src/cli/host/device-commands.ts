// `holdfast host drain-device` and `holdfast host remove-device`.

import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from '@commander-js/extra-typings';
import { mainDeviceName } from '../../model/device.ts';
import { driveText } from '../../model/monitoring/device-text.ts';
import { roundSize } from '../../model/quantities.ts';
import { afterDrainFix, unreadableText } from '../../model/text/unreadable-text.ts';
import type { DeviceDrainReply } from '../../schema/cluster/devices.ts';
import { withProgressLine } from '../maintenance/drain-progress.ts';
import { confirmLoss } from '../shell/confirm.ts';
import { AlreadyReported } from '../shell/failure.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { hostCommand } from '../shell/subjects.ts';
import { tableOf, textLines } from '../shell/tables.ts';
import { counted } from '../shell/texts.ts';
import { warnOf } from '../tables/pending.ts';

const route = '/v1/hosts/:host/devices/:device/drain';
/** Each question makes the daemon go through all objects. */
const pollMs = 1000;
/** The restart of a daemon blocks replicas for a few seconds, which is no reason to stop waiting. */
const maxBlockedPolls = 10;

export function addDeviceRemoval(host: Command, session: Session): void {
  addDrain(host, session);
  hostCommand(host, 'remove-device')
    .description('Take an empty data device out of its host')
    .argument('<device>', 'path or id of the device')
    .option('--force', 'also if it has failed with replicas on it, or has files that no disk uses')
    .option('-y, --yes', 'do not ask for confirmation at a terminal')
    .note(
      'The daemon closes the device and deletes it from its configuration file, without a restart. Nothing on the device is deleted.',
    )
    .examples('holdfast host remove-device h1 /mnt/nvme1')
    .action(async (name, device, { force = false, yes }) => {
      if (force && !yes)
        await confirmLoss(session.io, 'host remove-device', `Remove ${device} of ${name}`);
      const drives = await drivesOf(session, name, device);
      const reply = await session.call('DELETE /v1/hosts/:host/devices/:device', {
        host: name,
        device,
        query: { force },
      });
      const text = `Removed the device ${device} of ${name}. It can be unmounted.\n`;
      const lines = drives.map((drive) => `Its drive: ${driveText(drive, false)}`);
      session.print(
        { host: name, removed: device, drives, ...reply },
        () => text + textLines(lines),
      );
      warnOf(session, { ...reply });
    });
}

/** After the removal, no command shows which drive to take out. */
async function drivesOf(session: Session, host: string, device: string) {
  const hosts = await session.call('GET /v1/hosts').catch(() => []);
  const path = device.replace(/(?<=.)\/+$/, '');
  const { devices = [] } = hosts.find(({ name }) => name === host) ?? {};
  return devices.find(({ store, name }) => store === device || name === path)?.drives ?? [];
}

function addDrain(host: Command, session: Session): void {
  hostCommand(host, 'drain-device')
    .description('Move all replicas off a device, and keep new ones away from it')
    .argument('<device>', 'path or id of the device, or "main"')
    .option('--force', 'begin even if some replicas cannot move now')
    .option('--no-wait', 'return at once, and empty the device in the background')
    .option('--status', 'only show what is on the device, and what could not move')
    .conflicts('force', 'wait', 'cancel')
    .option('--cancel', 'end the drain, so that the device takes replicas again')
    .conflicts('force', 'wait')
    .note(
      'A replica leaves only when its successor is in sync. The command waits until the device is empty. If all that is left is blocked, or a disk has blocks that no replica can read, it says why and exits with status 1. The drain continues even then, and after Ctrl-C and reboots.',
    )
    .examples(
      'holdfast host drain-device h1 /mnt/nvme1',
      'holdfast host drain-device h1 /mnt/nvme1 --cancel',
    )
    .action(async (name, device, { force = false, wait, status: onlyShows, cancel }) => {
      const target = { host: name, device };
      const show = (status: DeviceDrainReply): void =>
        session.print(status, () => statusText(session.io, status));
      if (onlyShows) return show(await session.call(`GET ${route}`, target));
      if (cancel) return show(await session.call(`DELETE ${route}`, target));
      const begun = await session.call(`PUT ${route}`, { ...target, body: { force } });
      const status = wait ? await untilSettled(session, begun) : begun;
      show(status);
      const isWell = status.state === 'drained' && status.unreadable.length === 0;
      if (wait && !isWell) throw new AlreadyReported();
    });
}

/** Waits until the device is empty, or nothing more will happen without the user. */
async function untilSettled(session: Session, begun: DeviceDrainReply): Promise<DeviceDrainReply> {
  const target = { host: begun.host, device: begun.store ?? begun.device };
  let status = begun;
  await withProgressLine(session, async (show) => {
    for (let blockedPolls = 0; status.state === 'draining' && blockedPolls < maxBlockedPolls;) {
      // A log gets no bytes, which would fill it.
      const bytes = session.io.errIsTerminal ? `, at most ${roundSize(status.bytesLeft)}` : '';
      show(`draining ${status.device}: ${counted(status.replicas.length, 'replica')} left${bytes}`);
      await sleep(pollMs);
      status = await session.call(`GET ${route}`, target);
      const isBlocked = status.replicas.every(({ state }) => state === 'blocked');
      blockedPolls = isBlocked ? blockedPolls + 1 : 0;
    }
  });
  return status;
}

function statusText(io: Io, status: DeviceDrainReply): string {
  const { host, device, state, replicas, bytesLeft, unreadable } = status;
  const what = `The device ${device} of ${host}`;
  const loss =
    unreadable.length === 0
      ? ''
      : `${io.style('red', 'Data is lost')}: ${unreadableText(unreadable)}.\n`;
  if (state === 'drained' && loss !== '') return `${what} is drained.\n${loss}${afterDrainFix}\n`;
  if (state === 'drained') {
    const next =
      device === mainDeviceName
        ? "It still holds the host's votes."
        : `To take it out: holdfast host remove-device ${host} ${device}`;
    return `${what} is drained, and takes no new replicas.\n${next}\n`;
  }
  const count = counted(replicas.length, 'replica');
  const summary =
    state === 'none'
      ? `${what} is not being drained, and holds ${count}.\n${loss}`
      : `${what} is being drained: ${count} left, at most ${roundSize(bytesLeft)} to copy.\n${loss}`;
  const listed = replicas.filter((one) => state !== 'none' || one.state === 'blocked');
  if (listed.length === 0) return summary;
  return `${summary}\n${tableOf(io, listed, (one) => ({
    DISK: one.disk,
    SIZE: roundSize(one.sizeBytes),
    STATE: one.state === 'blocked' ? io.style('red', one.state) : one.state,
    DETAIL:
      one.problem ?? (one.to === null ? '' : `to ${one.to}, ${roundSize(one.bytesLeft)} left`),
  }))}`;
}
