// The parts of the store up to the objects of VMs, for the recycle bin and repair.

import type { VmImages } from '../api/catalog.ts';
import type { LockParts } from '../lock/parts.ts';
import type { Exclusions } from '../placement/exclusions.ts';
import type { PlacementHost } from '../placement/offers.ts';
import type { Sites } from '../placement/sites.ts';
import type { VmCreator } from './create.ts';
import type { HostViews } from './host-views.ts';
import type { VmRemover } from './remove.ts';

export interface ObjectParts extends LockParts {
  readonly sites: Sites;
  readonly exclusions: Exclusions;
  readonly hostViews: HostViews;
  readonly placementHosts: () => PlacementHost[];
  readonly images: VmImages | undefined;
  readonly creator: VmCreator;
  readonly remover: VmRemover;
}
