// What a kind of step consists of. A step itself is plain data, whose type follows from the keys of its definition.

import type { Manager } from '../../manager/api.ts';
import type { ScenarioCluster } from '../cluster.ts';
import type { Key, Names } from './keys.ts';
import type { Done, Requests, SimulatedStage, Stage } from './stage.ts';

export type Keys = Readonly<Record<string, Key<unknown>>>;
type ValueOf<K> = K extends { write(value: infer T, subject: unknown): unknown } ? T : never;
type OptionalOf<K> = {
  [Name in keyof K]: undefined extends ValueOf<K[Name]> ? Name : never;
}[keyof K];

/** The fields of a step with these keys. */
export type FieldsOf<K> = {
  readonly [Name in Exclude<keyof K, OptionalOf<K>>]: ValueOf<K[Name]>;
} & {
  readonly [Name in OptionalOf<K>]?: Exclude<ValueOf<K[Name]>, undefined>;
};

/** Without a key, it is a problem of the whole step. */
export interface Problem {
  readonly key?: string;
  readonly text: string;
}

/** A step has either `apply` or `request`. */
interface Definition<K, Where, Asked> {
  /** By field. In a file, the first has the name of the step: `crash: h1`. */
  readonly keys: K;
  /** What is wrong although each key is valid. */
  readonly problem?: (step: FieldsOf<K>, names: Names) => Problem | null;
  /** Its line in the trace. */
  readonly text: (step: FieldsOf<K>) => string;
  /** A VM that stops on one of these hosts afterwards counts as failed at the time of the step. */
  readonly affects?: (step: FieldsOf<K>, stage: Stage) => readonly string[];
  readonly apply?: (step: FieldsOf<K>, stage: Where) => Done;
  /** Runs in the background, and resolves with what the user sees. */
  readonly request?: (step: FieldsOf<K>, manager: Asked, stage: Where) => Promise<string>;
  /** Why the lab cannot run it; null if it can. */
  readonly notInLab?: (step: FieldsOf<K>, cluster: ScenarioCluster) => string | null;
}

export type CommonStep<K> = Definition<K, Stage, Requests> & { readonly isSimulatorOnly: false };
export type SimulatorStep<K> = Definition<K, SimulatedStage, Manager> & {
  readonly isSimulatorOnly: true;
};

export function step<K extends Keys>(definition: Definition<K, Stage, Requests>): CommonStep<K> {
  return { ...definition, isSimulatorOnly: false };
}

export function simulatorStep<K extends Keys>(
  definition: Definition<K, SimulatedStage, Manager>,
): SimulatorStep<K> {
  return {
    notInLab: () => 'only the simulator supports this step',
    ...definition,
    isSimulatorOnly: true,
  };
}

export const itsHost = ({ host }: { readonly host: string }): string[] => [host];
export const at = (via: string | null): string => (via === null ? '' : ` at ${via}`);
export const during = (ms: number | null = null): string =>
  ms === null ? '' : ` for ${ms / 1000} s`;

export const forGood = (purge: true | undefined): string => (purge ? ' with --purge' : '');
