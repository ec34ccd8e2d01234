// The progress of a wave on standard error: one line that a terminal redraws, and otherwise a line now and then.

import { sum } from '../../../model/primitives/totals.ts';
import { roundSize } from '../../../model/quantities.ts';
import type { Session } from '../../shell/session.ts';
import { eraseLine, redraw } from '../../shell/status-line.ts';

const lineEveryMs = 30_000;
/** The speed is that of the last minute, because zeros and data alternate. */
const speedSamples = 60;

/** The copy of one VM. */
export class Share {
  /** What is expected before its copies have begun. */
  expectedBytes = 0;
  isOver = false;
  /** What this command has copied itself. */
  movedBytes = 0;
  readonly #parts = new Map<string, { part: number; bytes: number }>();

  /** The first report for a label says where an earlier command has stopped. */
  copied(label: string, part: number, bytes: number): void {
    this.movedBytes += Math.max(0, part - (this.#parts.get(label)?.part ?? part)) * bytes;
    this.#parts.set(label, { part, bytes });
  }

  get leftBytes(): number {
    const parts = [...this.#parts.values()];
    const totalBytes = Math.max(this.expectedBytes, sum(parts.map(({ bytes }) => bytes)));
    return this.isOver ? 0 : totalBytes - sum(parts.map(({ part, bytes }) => part * bytes));
  }
}

export function waveProgress(session: Session, shares: readonly Share[]) {
  const { io, json } = session;
  const samples = [{ atMs: performance.now(), bytes: 0 }];
  let shownAtMs = performance.now();
  const timer = setInterval(() => {
    const now = { atMs: performance.now(), bytes: sum(shares.map((it) => it.movedBytes)) };
    if (samples.push(now) > speedSamples) samples.shift();
    if (json || (!io.errIsTerminal && now.atMs - shownAtMs < lineEveryMs)) return;
    shownAtMs = now.atMs;
    const [first = now] = samples;
    const bytesPerSecond = ((now.bytes - first.bytes) * 1000) / (now.atMs - first.atMs);
    const line = progressText(shares, bytesPerSecond);
    if (io.errIsTerminal) redraw(session, line);
    else io.err(`${line}\n`);
  }, 1000);
  return {
    /** Writes whole lines above the line of the progress. */
    write(text: string): void {
      eraseLine(session);
      io.err(text);
    },
    [Symbol.dispose](): void {
      clearInterval(timer);
      eraseLine(session);
    },
  };
}

export function progressText(shares: readonly Share[], bytesPerSecond: number): string {
  const leftBytes = Math.round(sum(shares.map((it) => it.leftBytes)));
  const ended = `${shares.filter(({ isOver }) => isOver).length} of ${shares.length} VMs`;
  if (leftBytes === 0) return ended;
  if (!(bytesPerSecond >= 1)) return `${ended}, ${roundSize(leftBytes)} to copy`;
  const minutes = Math.ceil(leftBytes / bytesPerSecond / 60);
  const time = minutes < 100 ? `${minutes} min` : `${(minutes / 60).toFixed(1)} h`;
  return `${ended}, ${roundSize(leftBytes)} to copy at ${roundSize(Math.round(bytesPerSecond))}/s, about ${time} left`;
}
