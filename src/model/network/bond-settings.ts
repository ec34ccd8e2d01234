// The settings of a bond, and their defaults. docs/operating/host-os.md gives the reasons for the times.

export const bondModes = ['active-backup', '802.3ad'] as const;
export type BondMode = (typeof bondModes)[number];

export const lacpRates = ['fast', 'slow'] as const;
export type LacpRate = (typeof lacpRates)[number];

/** Linux looks at the links this often, and counts the delays in such steps. */
export const linkCheckMs = 100;
export const maxBondDelayMs = { upDelayMs: 120_000, downDelayMs: 10_000 } as const;

export type BondSettings = {
  readonly mode: BondMode;
  /** The port that an `active-backup` bond uses whenever it has a link. */
  readonly primary?: string;
  /** How long a link must be up before the bond uses the port, and down before the bond leaves it. */
  readonly upDelayMs?: number;
  readonly downDelayMs?: number;
  /** How often an `802.3ad` bond asks the switch to send LACP packets. */
  readonly lacpRate?: LacpRate;
};

export const bondDefaults = { upDelayMs: 5000, downDelayMs: 0, lacpRate: 'fast' } as const;

/** The settings that differ from the defaults, such as `primary eno1`. */
function bondOptionTexts(bond: BondSettings): string[] {
  const { primary, upDelayMs, downDelayMs, lacpRate } = { ...bondDefaults, ...bond };
  return [
    primary !== undefined && `primary ${primary}`,
    upDelayMs !== bondDefaults.upDelayMs && `up delay ${upDelayMs} ms`,
    downDelayMs !== bondDefaults.downDelayMs && `down delay ${downDelayMs} ms`,
    lacpRate !== bondDefaults.lacpRate && `LACP rate ${lacpRate}`,
  ].filter((text) => text !== false);
}

/** Such as `active-backup, primary eno1`. Two bonds with the same text behave alike. */
export function bondText(bond: BondSettings): string {
  return [bond.mode, ...bondOptionTexts(bond)].join(', ');
}
