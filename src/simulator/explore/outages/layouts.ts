// The small clusters in which failures follow each other: those of the seeds with outages, and of the matrix of two failures.

import type { StepKind } from '../../../scenario/scenario.ts';

export interface Layout {
  readonly id: 'two-nodes' | 'three-hosts' | 'five-hosts' | 'two-rooms';
  readonly title: string;
  /** The first failure is aimed at the first side, and the second at the second. A side's first host has a replica. */
  readonly sides: readonly [readonly string[], readonly string[]];
  /** The third voter. */
  readonly witness: string;
  /** Hosts that have nothing of the VMs at first. */
  readonly spares: readonly string[];
  /** The witness is a host of that kind, and the sides are joined by a link of their own. */
  readonly isStretched: boolean;
}

const single = { sides: [['h1'], ['h2']], witness: 'h3', spares: [], isStretched: false } as const;
const stretched = { witness: 'w', spares: [], isStretched: true };

export const layouts: readonly Layout[] = [
  { id: 'two-nodes', title: 'Two nodes and a witness', ...stretched, sides: [['a'], ['b']] },
  { id: 'three-hosts', title: 'Three hosts', ...single },
  { id: 'five-hosts', title: 'Five hosts', ...single, spares: ['h4', 'h5'] },
  {
    id: 'two-rooms',
    title: 'Two rooms of two hosts, and a witness',
    ...stretched,
    sides: [
      ['a1', 'a2'],
      ['b1', 'b2'],
    ],
  },
];

export const hasRooms = ({ sides }: Layout): boolean => sides[0].length > 1;

/** The steps that cut both networks between two groups of hosts. */
export function cutsBetween(near: readonly string[], far: readonly string[]): StepKind[] {
  return near.flatMap((a) =>
    far.flatMap((b): StepKind[] => [
      { kind: 'block', network: 'both', from: a, to: b },
      { kind: 'block', network: 'both', from: b, to: a },
    ]),
  );
}
