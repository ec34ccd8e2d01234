// Faults at the probe points of a live migration. Besides the host that reaches the point, they can hit the other end
// of the migration, the link between the two, or the guest, and a user can intervene at that very line.

import { migrationSteps, type Point } from '../../../ports/probe.ts';
import type { NetworkChoice, StepKind } from '../../../scenario/scenario.ts';
import type { FaultPointSteps } from './steps.ts';

export type MigrationPoint = Extract<Point, { readonly from: string; readonly to: string }>;

export const migrationPoints = Object.keys(migrationSteps) as readonly MigrationPoint['at'][];

/** From the last moment at which the source could simply continue to the first at which the target runs. */
export const lockTransferPoints: readonly MigrationPoint['at'][] = [
  'migration.received',
  'migration.sent',
  'migration.yielded',
  'migration.taking',
  'migration.taken',
];

/** These are reached only after an earlier fault. */
export const rollbackPoints: readonly MigrationPoint['at'][] = [
  'migration.revoking',
  'migration.revoked',
];

/** Two of them make the target late. `stallInTurn`: it stalls until the source has taken the guest back, and has then
 * stalled too. `stopMeanwhile`: it is cut off from the voters while a user stops the VM. */
export const migrationActions = [
  'cancel',
  'powerOff',
  'killGuest',
  'cutLink',
  'stallInTurn',
  'stopMeanwhile',
] as const;
export type MigrationAction = (typeof migrationActions)[number];

/** A little more than the default lease. */
const stallMs = 4500;

export interface Migrating {
  readonly vm: string;
  readonly from: string;
  readonly to: string;
}

export function isMigrationPoint(point: Point): point is MigrationPoint {
  return point.at.startsWith('migration.');
}

export function migrationActionSteps(
  action: MigrationAction,
  { network, lastsMs }: { readonly network: NetworkChoice; readonly lastsMs: number },
  { vm, from, to }: Migrating,
): FaultPointSteps {
  const powerOff: StepKind = { kind: 'powerOff', vm, via: from };
  const powerOn: StepKind = { kind: 'powerOn', vm, via: null };
  switch (action) {
    case 'cancel':
      return { begin: [{ kind: 'cancelMigration', vm, via: from }] };
    case 'powerOff':
      return { begin: [powerOff], end: [powerOn] };
    case 'killGuest':
      return { begin: [{ kind: 'killGuest', vm }] };
    case 'stallInTurn':
      return {
        begin: [{ kind: 'freeze', host: to, forMs: lastsMs + stallMs }],
        end: [{ kind: 'freeze', host: from, forMs: 2 * stallMs }],
      };
    case 'stopMeanwhile':
      return {
        begin: [{ kind: 'isolate', host: to, network: 'storage' }, powerOff],
        end: [{ kind: 'heal', network: 'storage' }],
        // While the target still tries to take the lock.
        endAfterMs: 500 + (lastsMs % 2000),
        afterwards: [powerOn],
      };
    case 'cutLink':
      return {
        begin: [
          { kind: 'block', network, from, to },
          { kind: 'block', network, from: to, to: from },
        ],
        end: [{ kind: 'heal', network }],
      };
  }
}
