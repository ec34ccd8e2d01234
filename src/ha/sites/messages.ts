// The messages by which a host asks the preferred site to take its guests. They travel on either network.

import type { HostId, VmId } from '../../model/ids.ts';
import type { Message } from '../../peer/typed-peer.ts';

export interface GatherMessages {
  /** The receiver passes it on to the site's first host that it reaches, or answers if it is that host. */
  'ha.gather': Message<GatherRequest, Refusals | null>;
  /** Within the site. The response leaves out memory and devices. */
  'ha.couldRun': Message<readonly (readonly VmId[])[], Refusals | null>;
}

export interface GatherRequest {
  readonly host: HostId;
  readonly site: string;
  /** Each is one VM or a `together` group. */
  readonly units: readonly { readonly vms: readonly VmId[]; readonly isPaused: boolean }[];
}

/** For each unit, why it cannot run there, as a clause; null if it can, and false if that is not known yet. A response of null
 * means that it is known for no unit. */
export type Refusals = readonly Refusal[];
export type Refusal = string | null | false;
