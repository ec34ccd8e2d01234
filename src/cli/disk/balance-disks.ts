// The disks' part of `holdfast cluster balance`.

import { setTimeout as sleep } from 'node:timers/promises';
import { HoldfastError } from '../../model/errors.ts';
import { moveReasons } from '../../model/storage/move-reasons.ts';
import type { DiskBalanceReply } from '../../schema/storage/disk-balance.ts';
import { sizeCell } from '../shell/cells.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { columns, textLines } from '../shell/tables.ts';
import { inline } from '../shell/terminal.ts';

const pollMs = 500;

export function diskPlanText(io: Io, plan: DiskBalanceReply): string {
  const { moves, isRunning, blocker, error, isAutomatic } = plan;
  const rows = moves.map((it) => [
    it.disk,
    sizeCell(it.sizeBytes),
    `${it.from} (${it.fromDevices.join(', ')})`,
    `${it.to} (${it.toDevices.join(', ')})`,
    moveReasons[it.reason ?? 'balance'],
  ]);
  const table =
    rows.length === 0 ? '' : `${columns(io, ['DISK', 'SIZE', 'FROM', 'TO', 'REASON'], rows)}\n`;
  const notes = textLines([
    rows.length === 0 && `No replica is to be moved${blocker === null ? '' : `: ${blocker}`}.`,
    isRunning && 'These replicas are being moved; `holdfast cluster moves` shows the progress.',
    error !== null && `The last run ended early: ${error}.`,
    `Automatic balancing of disks is ${isAutomatic ? 'on' : 'off'}.`,
  ]);
  return table + notes;
}

/** Waits for the moves, which continue if the command is interrupted. Returns the plan that was carried out. */
export async function applyDiskPlan(session: Session): Promise<DiskBalanceReply> {
  const { io, json } = session;
  const plan = await session.call('POST /v1/cluster/balance/disks');
  if (!json) io.out(diskPlanText(io, plan));
  let state = plan;
  for (const { disk, to } of plan.moves) {
    const isLeft = () => state.isRunning && state.moves.some((it) => it.disk === disk);
    const untilMoved = async (): Promise<void> => {
      while (isLeft()) {
        await sleep(pollMs);
        state = await session.call('GET /v1/cluster/balance/disks');
      }
    };
    await session.during(inline(`moving a replica of ${disk} to ${to}`), untilMoved());
  }
  if (plan.moves.length === 0) return plan;
  if (state.error !== null) {
    const hint = 'Run `holdfast cluster balance` for a new plan.';
    throw new HoldfastError('conflict', state.error, { hint });
  }
  if (!json) io.out('The replicas have moved.\n');
  return { ...plan, isRunning: false };
}
