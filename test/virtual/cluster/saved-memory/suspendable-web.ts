// The VM `web` on three hosts, with requests to suspend and resume it. The simulator reports a guest that continues from
// any memory but the latest, and each read that does not fit what the guest has written.

import { expect } from 'vitest';
import type { VmRequest } from '../../../../src/manager/api.ts';
import { MiB, webWithSnapshots } from '../snapshots/web-with-snapshots.ts';

export async function suspendableWeb(request: Partial<VmRequest> = {}) {
  const web = await webWithSnapshots(true, { disks: [{ sizeBytes: MiB }], ...request });
  const { cluster, other, outcome, writes } = web;
  return {
    ...web,
    async suspend(): Promise<void> {
      expect(await outcome(other().suspendVm('web', null))).toBeNull();
      await cluster.run(600);
    },
    async resume(on: string): Promise<void> {
      const how = { on: cluster.machine(on).name, onlyIfSuspended: true };
      await cluster.wait(other().startVm('web', how));
      await writes();
    },
    async createWithMemory(name: string): Promise<void> {
      expect(
        await outcome(other().snapshots.create('web', { name, memory: true }, null)),
      ).toBeNull();
    },
    isSuspended: () => other().vm('web').suspended !== undefined,
    resumes: () => cluster.points.filter(({ at }) => at === 'checkpoint.consumed').length,
  };
}
