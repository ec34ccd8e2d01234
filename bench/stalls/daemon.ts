// A real daemon that measures the turns of its control thread, and takes made-up VMs into its directory.

import { openSync, readSync, writeFileSync } from 'node:fs';
import { Session } from 'node:inspector/promises';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { runDaemon } from '../../src/daemon/main.ts';
import type { Host } from '../../src/host/create-host.ts';
import type { VmId } from '../../src/model/ids.ts';

const schedstat = openSync(`/proc/self/task/${process.pid}/schedstat`, 'r');
const buffer = Buffer.alloc(64);
/** Other programs on the machine do not add to the thread's CPU time, as they would to the time on a clock. */
const cpuMs = () =>
  Number.parseInt(buffer.toString('latin1', 0, readSync(schedstat, buffer, 0, 64, 0)), 10) / 1e6;

let lastMs = cpuMs();
let longestMs = 0;
function endTurn(): void {
  const nowMs = cpuMs();
  longestMs = Math.max(longestMs, nowMs - lastMs);
  lastMs = nowMs;
}
setInterval(endTurn, 2);

let host: Host;
const profiler = new Session();

const commands = {
  /** The longest turn since the last call, and the thread's CPU time since its start. */
  measure() {
    endTurn();
    const measured = { longestMs, totalMs: lastMs };
    longestMs = 0;
    return measured;
  },
  /** Copies the records of a VM. Each copy gets other ids, and its own text for each key of `changes`. */
  async copy(vm: string, changes: readonly Record<string, string>[]) {
    const entries = host.catalog.exportEntries(vm as VmId) as { record: { id: string } }[];
    const ids = new Set([vm, ...entries.map(({ record }) => record.id)]);
    const template = JSON.stringify(entries);
    for (const [index, change] of changes.entries()) {
      let text = template;
      const suffix = index.toString(16).padStart(6, '0');
      for (const id of ids) text = text.replaceAll(id, id.slice(0, -6) + suffix);
      for (const [from, to] of Object.entries(change)) text = text.replaceAll(from, to);
      host.catalog.importEntries(JSON.parse(text));
      if (index % 100 === 0) await nextTurn();
    }
  },
  async startProfile() {
    profiler.connect();
    await profiler.post('Profiler.enable');
    await profiler.post('Profiler.start');
  },
  async saveProfile(file: string) {
    writeFileSync(file, JSON.stringify((await profiler.post('Profiler.stop')).profile));
  },
};
export type Commands = typeof commands;

process.on('message', ({ command, args }: { command: keyof Commands; args: unknown[] }) => {
  const done = Promise.resolve(Reflect.apply(commands[command], null, args));
  void done.then((answer) => process.send?.({ answer }));
});
await runDaemon(process.argv[2] ?? '', (started) => {
  host = started;
});
