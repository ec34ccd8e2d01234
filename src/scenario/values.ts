// Values as a scenario file spells them.

/** Values of YAML; `undefined` leaves a key out. */
export type Plain =
  string | number | boolean | readonly Plain[] | { readonly [key: string]: PlainOrNot };
export type PlainOrNot = Plain | undefined;

/** Uses seconds where possible, as people write scenarios: `60s` and not `1m`. */
export function timeText(ms: number): string {
  return ms % 1000 === 0 ? `${ms / 1000}s` : `${ms}ms`;
}

/** The decimal point is moved in the digits, as the reader does the other way round, so nothing is rounded. */
export function percentText(fraction: number): string {
  if (fraction === 0) return '0%';
  const [mantissa = '', exponent = ''] = Math.abs(fraction).toExponential().split('e');
  const digits = mantissa.replace('.', '');
  const whole = Number(exponent) + 3;
  const padded = digits.padStart(digits.length + Math.max(0, 1 - whole), '0').padEnd(whole, '0');
  const point = Math.max(1, whole);
  const decimals = padded.slice(point);
  const sign = fraction < 0 ? '-' : '';
  return `${sign}${padded.slice(0, point)}${decimals === '' ? '' : `.${decimals}`}%`;
}

export function changed<T extends Plain>(value: T, standard: T): T | undefined {
  return value === standard ? undefined : value;
}

/** The values of `all` that differ from those of `standard`. */
export function changes<T extends object>(
  all: T,
  standard: { readonly [Key in keyof T]: unknown },
) {
  const pairs = Object.entries(all).filter(([key, value]) => value !== standard[key as keyof T]);
  return Object.fromEntries(pairs);
}

type Present<All> = { [Key in keyof All]?: NonNullable<All[Key]> };

/** Leaves out the keys whose value is null or undefined. */
export function present<All extends object>(all: All): Present<All> {
  return Object.fromEntries(
    Object.entries(all).filter(([, value]) => value != null),
  ) as Present<All>;
}
