// The state of one VM as users see it.

import type { Migration } from '../../model/ha/migration.ts';
import type { ProtectionStatus } from '../../model/ha/protection.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import type { Redundancy } from '../../model/redundancy.ts';
import type { VmSpec } from '../../model/vm/vm.ts';
import type { VmReply } from '../../schema/vm/vm.ts';

/** The API's reply, with the core's own types. */
export interface VmInfo extends VmReply {
  readonly id: VmId;
  readonly host: HostId | null;
  readonly protection: ProtectionStatus;
  readonly redundancy: Redundancy;
  readonly spec: VmSpec;
  readonly migration?: Migration;
}
