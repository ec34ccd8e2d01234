// What the declaration of a VM's setting says. It is plain data, so the core, the schemas, the CLI and the web UI can
// all read it. CONTRIBUTING.md has the steps under "Add a setting".

import type { Feature } from '../../older-releases.ts';
import type { Topology } from '../machine-settings.ts';

/** A `description` completes "expected ..." in a validation error. */
interface TextType {
  readonly kind: 'text';
  readonly description: string;
  readonly pattern?: string;
  readonly maxLength?: number;
  readonly knownValues?: readonly string[];
  /** The kind of resource that it names, by which a request is authorised: see `src/schema/marks.ts`. */
  readonly mark?: 'project';
}

interface ListType {
  readonly kind: 'list';
  readonly description: string;
  readonly item: TextType;
  readonly maxItems: number;
}

/** The key of a `memory` size ends in `Bytes`, and that of a `duration` in `Ms`. A VM file leaves the ending out. */
export type SettingType =
  | TextType
  | ListType
  | { readonly kind: 'flag' | 'memory' }
  | { readonly kind: 'choice'; readonly choices: readonly string[] }
  | { readonly kind: 'count' | 'duration'; readonly min: number; readonly max: number }
  | { readonly kind: 'topology'; readonly description: string };

export type ValueOf<Type extends SettingType> = {
  text: string;
  list: readonly string[];
  flag: boolean;
  memory: number;
  choice: Type extends { readonly choices: readonly (infer Choice)[] } ? Choice : never;
  count: number;
  duration: number;
  topology: Partial<Topology>;
}[Type['kind']];

export type AnyValue = ValueOf<SettingType>;

/** What a setting may conflict with. */
export interface VmShape {
  readonly memoryBytes: number;
  readonly maxMemoryBytes?: number;
  readonly topology?: Topology;
}

export interface Setting {
  readonly type: SettingType;
  /** What its absence means. A default is never stored. Without one, null removes the setting in a change. */
  readonly default?: AnyValue;
  /** Brings all spellings of a value into one form. */
  readonly normalise?: (value: never) => AnyValue;
  /** Why the VM cannot have this value; null if it can. */
  readonly problem?: (value: never, vm: VmShape) => string | null;

  /** The row of `older-releases.ts` that has its feature level. */
  readonly feature: Feature;
  /** The entry in the record's `needs`, if a host that ignored the setting would run the VM wrongly. */
  readonly need?: string;
  /** `start`: a running guest keeps its value, a snapshot records it, and a revert restores it. */
  readonly applies: 'now' | 'start';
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
