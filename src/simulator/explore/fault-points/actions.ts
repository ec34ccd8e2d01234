// Faults injected at probe points. When a host reaches a named point of a protocol for the n-th time, it loses power,
// its daemon or its network, or stalls, before the next line runs. A fault at a random time would rarely hit these
// lines.

import { type Point } from '../../../ports/probe.ts';
import type { NetworkChoice, StepKind } from '../../../scenario/scenario.ts';
import type { OnDevice, ReplicaDamage } from '../../../scenario/steps/stage.ts';
import type { CopyPoint } from './copies.ts';
import { type Migrating, type MigrationAction, migrationActionSteps } from './migration.ts';
import type { FaultPointSteps } from './steps.ts';

/** `overtaken`: the host stalls, and the daemons of all others are restarted meanwhile.
 * `isolateThenFreeze`: the host can no longer change a record, and freezes a moment later. `reconnectToCeph`: all other
 * hosts reach Ceph again, so that the writes which they have sent arrive. `killHost`: it loses its power and the drive. */
export type FaultPointAction =
  | 'crash'
  | 'stopDaemon'
  | 'restartDaemon'
  | 'freeze'
  | 'isolate'
  | 'blackout'
  | 'overtaken'
  | 'freezeHost'
  | 'cutFromCeph'
  | 'freezeOsd'
  | 'isolateThenFreeze'
  | 'reconnectToCeph'
  | 'failDrive'
  | 'killHost'
  | 'rot'
  | 'damageFile'
  | MigrationAction;

export interface FaultPoint extends Fault {
  readonly point: Point['at'] | CopyPoint;
  /** Which occurrence of the point fires, counted over all hosts from time `fromMs`; the first is 1. */
  readonly occurrence: number;
  readonly fromMs: number;
  /** At a point of a migration or a copy: the end that is hit; absent: the host that reaches the point, or that copies. */
  readonly victim?: 'source' | 'target';
}

export interface Fault {
  readonly action: FaultPointAction;
  /** The network of an isolation. */
  readonly network: NetworkChoice;
  /** Time until the power, the daemon, or the network is back. */
  readonly lastsMs: number;
  /** How many blocks rot. */
  readonly blocks?: number;
  readonly damage?: ReplicaDamage;
}

const restartMs = 40;
const guestIsUpMs = 500;

/** What a fault point does to its victim. `others`: the other hosts that are not stalled. `migrating`: null at the
 * points of other protocols. */
export function stepsOf(
  fault: Fault,
  on: OnDevice,
  others: readonly string[],
  migrating: Migrating | null,
): FaultPointSteps {
  const { action, network, lastsMs, blocks = 1, damage = { file: 'head', how: 'flipped' } } = fault;
  const { host } = on;
  switch (action) {
    case 'failDrive':
      return { begin: [{ kind: 'failDisk', ...on }], end: [{ kind: 'repairDisk', ...on }] };
    case 'killHost':
      return {
        begin: [
          { kind: 'failDisk', ...on },
          { kind: 'crash', host },
        ],
      };
    case 'rot':
      return { begin: [{ kind: 'corruptDisk', ...on, blocks }] };
    case 'damageFile':
      return { begin: [{ kind: 'damageReplica', ...on, ...damage }] };
    case 'crash':
      return { begin: [{ kind: 'crash', host }], end: [{ kind: 'boot', host }] };
    case 'blackout': {
      // The host that was hit comes last, because it is stopped in the middle of its line.
      const hosts = [...others, host];
      return {
        begin: hosts.map((one) => ({ kind: 'crash', host: one })),
        end: hosts.map((one) => ({ kind: 'boot', host: one })),
      };
    }
    case 'stopDaemon':
      return { begin: [{ kind: action, host }], end: [{ kind: 'startDaemon', host }] };
    case 'restartDaemon':
      return { begin: [{ kind: 'restartDaemon', host }] };
    case 'freeze':
    case 'freezeHost':
      return { begin: [{ kind: action, host, forMs: lastsMs }] };
    case 'cutFromCeph':
      return { begin: [{ kind: action, host }], end: [{ kind: 'reconnectToCeph', host }] };
    case 'reconnectToCeph':
      return { begin: others.map((one) => ({ kind: action, host: one })) };
    case 'isolateThenFreeze':
      return {
        begin: [{ kind: 'isolate', host, network: 'storage' }],
        end: [{ kind: 'freezeHost', host, forMs: lastsMs }],
        endAfterMs: guestIsUpMs,
        afterwards: [{ kind: 'heal', network: 'storage' }],
      };
    case 'freezeOsd': {
      const osds = [0];
      return { begin: [{ kind: action, osds }], end: [{ kind: 'thawOsd', osds }] };
    }
    case 'isolate':
      return { begin: [{ kind: action, host, network }], end: [{ kind: 'heal', network }] };
    case 'overtaken':
      return {
        begin: [
          { kind: 'freeze', host, forMs: lastsMs },
          ...others.map((one): StepKind => ({ kind: 'stopDaemon', host: one })),
        ],
        end: others.map((one) => ({ kind: 'startDaemon', host: one })),
        endAfterMs: restartMs,
      };
    default:
      if (migrating === null) throw new Error(`${action} needs a point of a migration`);
      return migrationActionSteps(action, fault, migrating);
  }
}

export function faultPointText(faultPoint: FaultPoint): string {
  const { action, point, occurrence, fromMs, lastsMs } = faultPoint;
  const victim = faultPoint.victim === undefined ? '' : ` (${faultPoint.victim})`;
  return `${action}${victim} at ${point}, occurrence ${occurrence} after ${fromMs} ms, for ${lastsMs} ms`;
}
