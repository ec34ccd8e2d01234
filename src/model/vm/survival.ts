// Whether a VM would survive the failure of any one host now, and why.

export const survivalCauses = [
  'down',
  'unprotected',
  'pending',
  'disarmed',
  'storage',
  'no-host',
  'contested',
  'fence',
] as const;

export interface Survival {
  /** Null: the answering host cannot tell. */
  readonly survives: boolean | null;
  /** Null unless the answer is no. `contested` is the exception: timing decides whether it gets the last room. */
  readonly cause: (typeof survivalCauses)[number] | null;
  /** The reason, as a clause. It names no other VM. */
  readonly text: string;
}
