// The ways in which a VM comes into being: what each drops from the definition of its source, and which checks it skips.
// docs/reference/vm-settings.md is generated from this table, and explains each aspect and check.

import type { VmRequest } from '../../requests.ts';

/** What a copy may do without: a setting, or something that spans several. */
export type Aspect =
  | (
      | 'identity'
      | 'instance'
      | 'filterAddresses'
      | 'staticAddresses'
      | 'forwards'
      | 'networks'
      | 'groups'
    )
  | ('template' | 'project' | 'tags' | 'after' | 'pci' | 'usb');

export type Check =
  ('project' | 'pools' | 'cardFilter') | ('projectLimits' | 'freeAddresses' | 'otherRules');

interface Treatment {
  readonly drops: readonly Aspect[];
  readonly sets?: Partial<VmRequest>;
  readonly skips: readonly Check[];
}

/** A second instance must take neither an address nor a host that its source needs. */
const addresses = ['identity', 'filterAddresses', 'staticAddresses', 'forwards'] as const;
/** The source may be from another cluster, and the user cannot edit its definition. */
const copy = ['project', 'pools', 'cardFilter'] as const;
/** A recovery rescues data that the project has already. */
const rescue = [...copy, 'projectLimits', 'otherRules'] as const;
/** A temporary VM binds no other VM, takes no device, and is not found by the tags of its source. */
const ties = ['networks', 'groups', 'template', 'project', 'tags', 'after', 'pci', 'usb'] as const;
const temporary = {
  sets: { protected: false, priority: 'lowest', whenHung: 'leave' },
  skips: [...copy, 'freeAddresses'],
} as const;

const table = {
  /** `vm create`, `apply` and `import`. */
  request: { drops: [], skips: [] },
  /** Only a clone is a new machine. The disks of any other copy are in use, and must not be set up again. */
  clone: { drops: [...addresses, 'instance', 'groups', 'template'], skips: copy },
  /** A template's groups are meant for its clones. */
  templateClone: { drops: [...addresses, 'instance', 'template'], skips: copy },
  restore: { drops: [], skips: [...copy, 'otherRules'] },
  renewedRestore: { drops: [...addresses, 'groups'], skips: [...copy, 'otherRules'] },
  /** It follows another cluster, whose projects are not this one's. */
  standby: { drops: ['project'], skips: [...copy, 'freeAddresses', 'otherRules'] },
  /** It takes the place of its source, which has its identity and filter addresses until it is removed. */
  recovery: { drops: ['identity', 'filterAddresses'], skips: rescue },
  cephRecovery: { drops: [], skips: rescue },
  test: { drops: [...addresses, ...ties], ...temporary },
  bridgedTest: { drops: ['identity', 'forwards', ...ties], ...temporary },
  /** Its cards are on private networks of the test's own, where its identity cannot meet that of its source. */
  networkTest: { drops: ['forwards', ...ties], ...temporary },
  /** Like `networkTest`, but the members of a project can make one, so it counts towards their quota. */
  importTest: {
    drops: ['forwards', ...ties.filter((tie) => tie !== 'project')],
    sets: temporary.sets,
    skips: temporary.skips.filter((check) => check !== 'project'),
  },
} as const;

export type Origin = keyof typeof table;
export const origins: Readonly<Record<Origin, Treatment>> = table;

export const keeps = (origin: Origin, aspect: Aspect): boolean =>
  !origins[origin].drops.includes(aspect);

export const needs = (origin: Origin, check: Check): boolean =>
  !origins[origin].skips.includes(check);
