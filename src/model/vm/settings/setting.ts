// What the declaration of a VM's setting says. It is plain data, so the core, the schemas, the CLI and the web UI can
// all read it. CONTRIBUTING.md has the steps under "Add a setting".

import type { Feature } from '../../features.ts';
import type { FirmwareChoice } from '../firmware.ts';
import type { Topology } from '../machine-settings.ts';

/** A `description` completes "expected ..." in a validation error. */
interface TextType {
  readonly kind: 'text';
  readonly description: string;
  readonly pattern?: string;
  readonly minLength?: number;
  readonly maxLength?: number;
  readonly knownValues?: readonly string[];
  /** The kind of resource that it names, by which a request is authorised: see `src/schema/marks.ts`. */
  readonly mark?: 'project' | 'dependency' | 'separate' | 'together';
}

export interface ChoiceType {
  readonly kind: 'choice';
  readonly choices: readonly string[];
  readonly description?: string;
  /** The words of the CLI and the VM file for some choices. Both also accept the choice itself, which the API has. */
  readonly words?: Readonly<Record<string, string>>;
}

interface ListType {
  readonly kind: 'list' | 'oneOrList';
  readonly description: string;
  readonly item: TextType | ChoiceType;
  readonly minItems?: number;
  readonly maxItems: number;
}

interface NumberType {
  readonly kind: 'count' | 'decimal' | 'duration';
  readonly min: number;
  readonly max: number;
  /** See `src/schema/marks.ts`. */
  readonly mark?: 'cpuShare';
}

/** The key of a `memory` size ends in `Bytes`, and that of a `duration` in `Ms`. A VM file leaves the ending out. */
export type SettingType =
  | TextType
  | ListType
  | { readonly kind: 'flag' | 'memory' }
  | ChoiceType
  | NumberType
  | { readonly kind: 'topology' | 'affinity'; readonly description: string };

export const flag = { kind: 'flag' } as const;

export type Affinity = {
  /** Hosts on which HA starts the VM if it can. */
  readonly hosts: readonly string[];
  /** Sites whose hosts count as if they were among `hosts`. */
  readonly sites?: readonly string[];
  /** HA starts the VM on no other host. */
  readonly required?: boolean;
  /** By host of `hosts`: a higher rank is preferred; absent: 0. */
  readonly ranks?: Readonly<Record<string, number>>;
  /** The running VM is migrated to a host that it prefers, once that host is stable. */
  readonly failback?: boolean;
};

type WordOf<Type> = Type extends { readonly choices: readonly (infer Choice)[] } ? Choice : string;

export type ValueOf<Type extends SettingType> = {
  text: string;
  list: Type extends ListType ? readonly WordOf<Type['item']>[] : never;
  oneOrList: string | readonly string[];
  flag: boolean;
  memory: number;
  choice: WordOf<Type>;
  count: number;
  decimal: number;
  duration: number;
  topology: Partial<Topology>;
  affinity: Affinity;
}[Type['kind']];

export type AnyValue = ValueOf<SettingType>;

/** What a setting may conflict with. */
export interface VmShape {
  readonly cpus: number;
  readonly memoryBytes: number;
  readonly maxCpus?: number;
  readonly maxMemoryBytes?: number;
  readonly topology?: Topology;
  readonly os?: string;
}

/** The settings that imply the values of others. */
export interface Implying extends FirmwareChoice {
  readonly topology?: Partial<Topology>;
}

export type SettingTable = Readonly<Record<string, Setting>>;

export interface Setting {
  readonly type: SettingType;
  /** What its absence means. Without a default, null removes the setting in a change. */
  readonly default?: AnyValue;
  /** Null removes the setting although it has a default. */
  readonly acceptsNull?: true;
  /** Whether a definition stores the default; absent: never, which is right for any new setting. */
  readonly stored?: 'always' | 'ifGiven';
  /** The value that other settings imply if this one is not given. It comes before the default. */
  readonly implied?: (vm: Implying) => AnyValue | undefined;
  /** Brings all spellings of a value into the form that is stored. */
  readonly normalise?: (value: never) => AnyValue | undefined;
  /** Brings stored values that mean the same into one form, for the plan of `apply`. */
  readonly comparable?: (value: never) => AnyValue | null;
  /** Why the VM cannot have this value; null if it can. */
  readonly problem?: (value: never, vm: VmShape) => string | null;

  /** For a setting that the last release does not know: its row in `features.ts`. */
  readonly feature?: Feature;
  /** The entry in the record's `needs`, if a host that ignored the setting would run the VM wrongly. */
  readonly need?: string;
  /** `start`: a running guest keeps its value, a snapshot records it, and a revert restores it. `off`: like `start`, but
   * it changes only while the VM is off. */
  readonly applies: 'now' | 'start' | 'off';
  /** What a clone, a restored VM or a standby VM has. `identity`: the value only if it keeps its source's identity. */
  readonly copy: 'kept' | 'identity';
  /** Holdfast chooses it unless it is given, so `apply` and Terraform keep it if a definition lacks it. */
  readonly isChosen?: true;
  /** It is stored in the VM's `hardware`, and cannot be null. */
  readonly isHardware?: true;

  /** For the reference of the API, the VM file and the provider. */
  readonly meaning: string;
  readonly changeMeaning?: string;
  readonly defaultText?: string;
  /** Its key in a VM file, if that is not the key of the API. */
  readonly fileKey?: string;
  /** The option of `vm create` and `vm set`. That of a flag gets `<yes|no>` where it can be turned off. */
  readonly option: string;
  readonly help: string;
  readonly changeHelp?: string;
  /** Its name in `vm show` and among the pending changes; absent: a table of its own has it. */
  readonly shownAs?: string;
  /** Its field in the web UI; absent: it has none, or one of its own. */
  readonly form?: {
    readonly part: 'system' | 'cpu' | 'devices' | 'checks' | 'labels';
    readonly label: string;
    readonly hint?: string;
    readonly placeholder?: string;
    /** The labels of the choices. */
    readonly choices?: Readonly<Record<string, string>>;
    /** A list has one item on each line. */
    readonly hasLines?: true;
  };
}
