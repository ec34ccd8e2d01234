// The web worker that reads an export and makes one plan.

import { UsageError } from '../../../../src/model/text/usage-error.ts';
import { planMove } from '../../../../src/planning/plan.ts';
import { readInventory } from '../../../../src/planning/rvtools/inventory.ts';
import type { PlanReply, PlanRequest } from './messages.ts';

const exportFile = (file: File) => ({
  name: file.name,
  sizeBytes: file.size,
  read: async () => new Uint8Array(await file.arrayBuffer()),
});

async function carryOut({ source, options }: PlanRequest): Promise<PlanReply> {
  try {
    const inventory = 'vms' in source ? source : await readInventory(source.map(exportFile));
    return { inventory, ...planMove(inventory, options) };
  } catch (error) {
    return {
      problem: error instanceof UsageError ? `${error.message} ${error.hint}` : String(error),
    };
  }
}

addEventListener('message', ({ data }: MessageEvent<PlanRequest>) => {
  void carryOut(data).then((reply) => postMessage(reply));
});
