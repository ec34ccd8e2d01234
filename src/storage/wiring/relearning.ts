// Wires the recovery of a store whose journal has lost votes.

import type { ObjectId } from '../../model/ids.ts';
import { objectOf } from '../block/orphans.ts';
import { componentsOn } from '../devices/pooled-device.ts';
import { LostVotes } from '../journal/lost-votes.ts';
import { Relearning } from '../register/relearning.ts';
import type { WithConsensus } from './consensus.ts';

/** Serves the recovery of other hosts. Returns this host's own, or null unless its store has lost votes. */
export function wireRelearning(parts: WithConsensus): Relearning | null {
  const { options, timings, journal, devices, directory } = parts;
  parts.registers.serveRelearning(directory);
  if (!(journal instanceof LostVotes)) return null;
  return new Relearning({
    ...parts,
    lost: journal,
    pollMs: 1000,
    timeoutMs: 2 * timings.changeTimeoutMs,
    async unknownObject(): Promise<ObjectId | null> {
      const elsewhere = devices.devices.flatMap(({ components }) => [...components]);
      const objects = [...(await componentsOn(options.disk)), ...elsewhere].map(objectOf);
      return objects.find((object) => directory.get(object) === null) ?? null;
    },
    onRelearned(count) {
      const what = `has relearned its votes on ${count} objects from the other hosts`;
      parts.emit('storage.deviceBack', `The store of ${parts.self} ${what}`);
      options.restart?.(`its store ${what}`);
    },
  });
}
