// The network of the host's machine, for `holdfast network`: what it has, and a change on trial that undoes itself.

import type { HostLayout } from '../model/network/host-layout.ts';
import type { NetworkReport, Takeover } from '../model/network/host-report.ts';

export interface NetworkTrial {
  /** The id of the change. */
  readonly id: string;
  /** The layout that Holdfast manages now, and the one to try. */
  readonly kept: HostLayout;
  readonly wanted: HostLayout;
  readonly takeover: Takeover | null;
  /** Interfaces outside both layouts whose files must stay. */
  readonly spared: readonly string[];
  /** No other interface may lose a packet. Otherwise all may be down for a moment. */
  readonly isHarmless: boolean;
  /** After this time the machine undoes the change, whatever the daemon does. So does a reboot. */
  readonly limitMs: number;
}

export interface HostNetwork {
  inspect(): Promise<NetworkReport>;
  /** Whether the address or name answers a ping; with `mtu`, one that fills a packet of that size. */
  reaches(ip: string, mtu?: number): Promise<boolean>;
  /** Resolves when the layout is in force. If it rejects, a part may be: call `rollBack`. */
  begin(trial: NetworkTrial): Promise<void>;
  /** Makes the trial permanent, in one step. Returns false if it has been undone. */
  keep(id: string): Promise<boolean>;
  /** Undoes a trial that was not kept, also that of an earlier daemon. */
  rollBack(): Promise<void>;
  /** The id of the last change that was kept. */
  keptChange(): Promise<string | null>;
}
