// The values that the options of a plan may have, for the command line and the form alike.

/** The built-in policies that survive a failure. */
export const planPolicies = ['mirror', 'mirror-3'] as const;
export type PlanPolicy = (typeof planPolicies)[number];

export const powerChoices = ['all', 'on', 'off'] as const;
export type PowerChoice = (typeof powerChoices)[number];

export const hostMemoryRange = { minBytes: 2 ** 30, maxBytes: 64 * 2 ** 40 };
export const hostStorageRange = { minBytes: 2 ** 30, maxBytes: 2 ** 52 };
export const minHosts = 3;
export const maxVcpuRatio = 64;
