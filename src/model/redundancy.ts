// A VM's redundancy: how many more host failures its objects survive now, compared with what their policies ask for.

export const redundancyStates = ['redundant', 'degraded', 'none', 'inaccessible'] as const;

export interface Redundancy {
  /** `degraded`: an object survives fewer failures than its policy says. `none`: the policy of an object that the VM
   * requires tolerates no failure. `inaccessible`: this host cannot reach an object that the VM requires. */
  readonly state: (typeof redundancyStates)[number];
  /** Number of further host failures after which the VM is still accessible, whichever hosts fail. */
  readonly tolerates: number;
  /** What is missing, and what one more failure would cost; null if the VM is `redundant`. */
  readonly text: string | null;
}
