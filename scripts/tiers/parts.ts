// The parts of the gate and of the rotation, as the table gives them, and the parts that a change touches.

import type { Suite } from './suite.ts';
import { suites } from './table.ts';

export interface Part {
  readonly name: string;
  /** The arguments of `make`. */
  readonly make: readonly string[];
  readonly minutes: number;
  /** Beginnings of the paths whose change the part must follow. */
  readonly paths: readonly string[];
  readonly hasNoTotal?: true;
}

type Tier = 'gate' | 'rotation';

function partsOfSuite(suite: Suite, tier: Tier, seed: number): Part[] {
  return (suite[tier] ?? []).map(({ name, target, variables = [], paths = [], ...rest }) => ({
    ...rest,
    name: name ?? suite.name,
    make: [
      target ?? `test-${suite.name}`,
      ...variables.map((text) => text.replace('{seed}', String(seed))),
    ],
    paths: [...(suite.paths ?? []), ...paths, `test/suites/${suite.name}/`],
  }));
}

/** The searches begin at `seed`. */
export const partsOf = (tier: Tier, seed: number): Part[] =>
  suites.flatMap((suite) => partsOfSuite(suite, tier, seed));

/** The parts of both tiers. Of two with one name, this has the gate's, which is shorter. */
export function allParts(seed: number): Part[] {
  const gate = partsOf('gate', seed);
  const isInGate = ({ name }: Part): boolean => gate.some((part) => part.name === name);
  return [...gate, ...partsOf('rotation', seed).filter((part) => !isInGate(part))];
}

/** By part, the changed files that it must follow. A unit test beside the source changes no product. */
export function affectedBy(files: readonly string[], parts: readonly Part[]): Map<Part, string[]> {
  const relevant = files.filter((file) => !/^(src|web)\/.*\.test\.ts$/.test(file));
  const filesOf = ({ paths }: Part): string[] =>
    relevant.filter((file) => paths.some((path) => file.startsWith(path)));
  return new Map(
    parts.map((part) => [part, filesOf(part)] as const).filter(([, own]) => own.length > 0),
  );
}
