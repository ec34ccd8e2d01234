// Shows the progress of a copy on standard error: a bar on a terminal, otherwise a line for every 10%.

import type { Session } from '../shell/session.ts';
import { barOf, eraseLine, redraw } from '../shell/status-line.ts';

export interface ProgressBar {
  /** `part` is from 0 to 1. */
  update(part: number): void;
  end(): void;
}

export function progressBar(session: Session, label: string, bytes = 0): ProgressBar {
  const { io, json, copies } = session;
  if (copies) return { update: (part) => copies.copied(label, part, bytes), end() {} };
  if (json) return { update() {}, end() {} };
  const begunMs = Date.now();
  let part = 0;
  let tenth = -1;

  function show(): void {
    const percent = `${Math.floor(part * 100)}%`;
    if (io.errIsTerminal) {
      const seconds = Math.floor((Date.now() - begunMs) / 1000);
      redraw(session, `${barOf(part)} ${percent.padStart(4)}  ${seconds} s  ${label}`);
    } else if (Math.floor(part * 10) > tenth) {
      tenth = Math.floor(part * 10);
      io.err(`${label} ... ${percent}\n`);
    }
  }

  show();
  const timer = setInterval(show, 1000);
  return {
    update(done) {
      part = done;
      show();
    },
    end() {
      clearInterval(timer);
      eraseLine(session);
    },
  };
}
