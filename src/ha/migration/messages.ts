// The messages that order and track migrations, on the HA network.

import type { Migration, MigrationReason, MigrationRequest } from '../../model/ha/migration.ts';
import type { VmId } from '../../model/ids.ts';
import type { Message } from '../../peer/typed-peer.ts';
import type { HaMessages } from '../messages.ts';
import type { RuleViolation } from '../migration-api.ts';
import type { MigrationOrder } from './order.ts';

export interface MigrationMessages extends Pick<HaMessages, 'ha.canReach'> {
  // From any host to the master.
  'moves.request': Message<OrderRequest, readonly MigrationOrder[]>;
  /** The response has the ids of the migrations that are ending. */
  'moves.cancel': Message<{ readonly vm: VmId }, readonly string[]>;
  /** Without an id, the response has all migrations. */
  'moves.list': Message<{ readonly id?: string }, readonly MigrationOrder[]>;
  /** From a source: its running migrations, and the ended ones that this master has not confirmed. */
  'moves.report': Message<readonly Migration[]>;

  // From the master to an agent.
  /** One way. */
  'moves.update': Message<MigrationsUpdate>;
  /** The response only confirms that the source has received the order. Reports follow. */
  'moves.begin': Message<MigrationOrder>;
  'moves.abort': Message<{ readonly vm: VmId }>;
  /** The guest of this migration is cut off from its network. Sent for as long as it would help. */
  'moves.hasten': Message<{ readonly id: string }>;

  /** From the source to the target, after the migration: relocate replicas of the VM's disks to the receiver. */
  'moves.pullReplicas': Message<{ readonly vm: VmId }>;
}

export interface OrderRequest {
  readonly vm: VmId;
  readonly reason: MigrationReason;
  readonly request: MigrationRequest;
}

export interface MigrationsUpdate {
  /** Those that have changed, or from time to time all that are active or have just ended. */
  readonly moves: readonly MigrationOrder[];
  readonly violations: readonly RuleViolation[];
}
