// The type of a parsed scenario: a cluster, its VMs, timed steps, and checks. All defaults are filled in and all units
// resolved to milliseconds, bytes and fractions. The same scenario runs in the simulator and in the lab.

import { type Recovery, type WaitReason } from '../model/ha/recovery.ts';
import type { ScenarioCluster, ScenarioVm } from './cluster.ts';
import type { Step } from './steps/steps.ts';

export type {
  Network,
  NetworkChoice,
  ScenarioCluster,
  ScenarioDevice,
  ScenarioHost,
  ScenarioVm,
} from './cluster.ts';
export type { Step, StepKind } from './steps/steps.ts';

export interface Scenario {
  readonly name: string;
  readonly seed: number;
  /** What the product lacks for the checks to pass; null: nothing. */
  readonly pending: string | null;
  readonly durationMs: number;
  readonly cluster: ScenarioCluster;
  readonly strategies: Strategies;
  /** With `count` expanded: `web` with a count of 2 is `web-1` and `web-2` here. */
  readonly vms: readonly ScenarioVm[];
  /** Ordered by time; steps of the same time are in the order of the file. */
  readonly steps: readonly Step[];
  readonly expect: readonly Check[];
}

/** How the cluster does its work. The first value of each is the product's own way. */
export const strategyChoices = {
  protection: [
    'namespace-metadata',
    'central-file',
    'per-vm-file',
    'witness-file',
    'segmented-file',
  ],
  failover: ['accessibility-aware', 'conventional'],
  coordination: ['master', 'peers'],
  access: ['query', 'publish', 'trial'],
  notify: ['vm', 'object', 'interval'],
  accessible: ['all', 'namespace-only'],
} as const;

export type Strategies = {
  readonly [Key in keyof typeof strategyChoices]: (typeof strategyChoices)[Key][number];
};

export const productStrategies = Object.fromEntries(
  Object.entries(strategyChoices).map(([key, [first]]) => [key, first]),
) as Strategies;

/** A VM in the error state is also `off`, and one that is `writing` is also `running`. */
export type VmStateName = 'running' | 'writing' | 'off' | 'waiting' | 'paused' | 'error';

/** `vms`: the names that match the pattern in the file; `text`: the check as people read it. */
export type Check = { readonly text: string } & CheckKind;

export type CheckKind =
  | {
      readonly kind: 'state';
      readonly atMs: number;
      readonly vms: readonly string[];
      readonly state: VmStateName;
      readonly on: readonly string[] | null;
      readonly for: WaitReason | null;
    }
  | {
      readonly kind: 'never';
      readonly fromMs: number;
      readonly toMs: number;
      readonly vms: readonly string[];
      readonly state: VmStateName;
    }
  | {
      readonly kind: 'masters';
      readonly atMs: number;
      readonly groups: readonly (readonly string[])[];
    }
  | { readonly kind: 'protected'; readonly atMs: number; readonly vms: readonly string[] }
  | {
      readonly kind: 'apart' | 'together';
      readonly atMs: number;
      readonly patterns: readonly string[];
      readonly vms: readonly string[];
    }
  /** Bounds how many of the VMs run on each host of `on`; null: on each that is no witness. */
  | {
      readonly kind: 'vmsPerHost';
      readonly atMs: number;
      readonly vms: readonly string[];
      readonly on: readonly string[] | null;
      readonly min: number | null;
      readonly max: number | null;
    }
  /** Each step of this kind and time gets an error, whose message contains `reason`. */
  | {
      readonly kind: 'refused';
      readonly stepAtMs: number;
      readonly step: Step['kind'];
      readonly reason: string | null;
    }
  | { readonly kind: 'restartedWithin'; readonly vms: readonly string[]; readonly withinMs: number }
  | {
      readonly kind: 'counter';
      readonly counter: string;
      readonly min: number | null;
      readonly max: number | null;
    };

/** The counters that a result carries and a check may name. */
export const counterNames = [
  'restartAttempts',
  'restartAttemptsFailed',
  'metadataSets',
  'metadataSetsRefused',
  'metadataGets',
  'elections',
  'pauses',
  'resumes',
  'migrations',
  'migrationsFailed',
] as const;

export type CounterName = (typeof counterNames)[number];

/** The result of one run, as `--json` prints it. Times are milliseconds from time 0. */
export interface ScenarioResult {
  readonly name: string;
  readonly ok: boolean;
  readonly executor: 'sim' | 'lab';
  readonly seed: number;
  readonly simulatedMs: number;
  readonly wallMs: number;
  readonly checks: readonly CheckResult[];
  readonly invariants: readonly { readonly name: string; readonly violations: number }[];
  readonly counters: Readonly<Record<CounterName, number>>;
  readonly recoveries: readonly RecoveryResult[];
}

export interface CheckResult {
  readonly check: string;
  readonly ok: boolean;
  /** What was seen. */
  readonly saw: string;
  /** What the scenario lacks. The scenario is pending and this check failed: it counts neither as passed nor as
   * failed. */
  readonly pending?: string;
}

export interface RecoveryResult extends Recovery {
  readonly vm: string;
  readonly from: string | null;
  readonly to: string | null;
}

/** Ends long enough after the last step or check to see what it leads to. */
export function defaultDurationMs(steps: readonly Step[], expect: readonly Check[]): number {
  const times = [
    ...steps.map((step) => step.atMs),
    ...expect.map((check) => ('atMs' in check ? check.atMs : 'toMs' in check ? check.toMs : 0)),
  ];
  return times.reduce((latest, time) => Math.max(latest, time), 0) + 60_000;
}
