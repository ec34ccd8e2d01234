// A `Sites` fixture in which every host has been online for a long time.

import { hostId } from '../../src/model/ids.ts';
import { createSites } from '../../src/storage/placement/site-watch.ts';
import type { Sites } from '../../src/storage/placement/sites.ts';
import { VirtualClock } from './virtual-ports.ts';

/** `sites`: by host; none: there are no sites. */
export function sitesOf(sites: Readonly<Record<string, string>> = {}): Sites {
  const members = Object.entries(sites).map(([name, site]) => {
    return { host: hostId(name), kind: 'full' as const, site };
  });
  const watch = createSites({
    clock: new VirtualClock(),
    members: () => members,
    isAvailable: () => true,
    settledMs: 0,
    goneMs: 0,
  });
  watch.refresh();
  return watch;
}
