// The history files of a simulated machine, with their faults. A machine has them only if a test asks for them: copying
// events adds messages, which would change the schedule of every seed.

import { pause } from '../../../ports/clock.ts';
import type { HistoryFiles } from '../../../ports/history-files.ts';
import type { Process } from '../process.ts';

const callMs = 1;

export class VirtualHistoryFiles {
  readonly files = new Map<string, string>();
  /** `full`: an append writes half of its text, and fails. `hung`: calls wait until the fault has ended. */
  fault: 'full' | 'hung' | null = null;

  attach(process: Process): HistoryFiles {
    const call = async <Result>(work: () => Result): Promise<Result> => {
      do await pause(process, this.fault === 'hung' ? 1000 : callMs);
      while (this.fault === 'hung');
      return work();
    };
    return {
      list: () => call(() => [...this.files.keys()]),
      read: (name) => call(() => this.#read(name)),
      append: (name, text) => call(() => this.#append(name, text)),
      remove: (name) => call(() => void this.files.delete(name)),
    };
  }

  #read(name: string): string {
    const text = this.files.get(name);
    if (text === undefined) throw new Error(`there is no ${name}`);
    return text;
  }

  #append(name: string, text: string): void {
    const isFull = this.fault === 'full';
    const written = isFull ? text.slice(0, text.length / 2) : text;
    this.files.set(name, (this.files.get(name) ?? '') + written);
    if (isFull) throw new Error('no space left on device');
  }
}
