// What a user asks of a clone.

import type { StoragePolicy } from '../../model/policy.ts';
import type { CloudInit } from '../../model/vm/cloud-init.ts';
import type { VmLabels } from '../../model/vm/machine-settings.ts';

export interface CloneRequest extends VmLabels {
  readonly name: string;
  readonly snapshot?: string;
  readonly storage?: string;
  readonly policy?: string | StoragePolicy;
  /** Each key replaces the source's; `ip` card by card. */
  readonly cloudInit?: Omit<CloudInit, 'instanceId'>;
  readonly keepTpm?: boolean;
  readonly template?: boolean;
  readonly start?: boolean;
}
