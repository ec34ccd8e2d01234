// `vm why` and `host why` as the API sees them.

import type { HostState } from '../../ha/api.ts';
import type { NetworkPartitions } from '../../model/ha/partitions.ts';
import type { HostId } from '../../model/ids.ts';
import type { HostExplanationOf, Viewpoint } from '../../model/monitoring/explanation.ts';

export type HostExplanation = HostExplanationOf<HostState>;

export interface ClusterNetworks {
  readonly hosts: readonly {
    readonly name: HostId;
    readonly isWitness: boolean;
    readonly hasAnswered: boolean;
    /** By its own report. */
    readonly master: HostId | null;
  }[];
  readonly ha: NetworkPartitions;
  readonly storage: NetworkPartitions;
  readonly view: Viewpoint;
}
