// QEMU's option syntax: `driver,key=value,...`. Every value is escaped here, so no name or path can add an option.

/** Properties as QMP takes them. Those that are undefined are left out. */
export type Properties = Readonly<Record<string, string | number | boolean | undefined>>;

/** Doubles commas: QEMU reads a single one as the end of a value. */
export function escaped(value: string): string {
  return value.replaceAll(',', ',,');
}

export function optionValue(driver: string, properties: Properties): string {
  const pairs = Object.entries(properties).flatMap(([key, value]) => {
    if (value === undefined) return [];
    const text = typeof value === 'boolean' ? (value ? 'on' : 'off') : String(value);
    return [`${key}=${escaped(text)}`];
  });
  return [driver, ...pairs].join(',');
}

export function device(driver: string, properties: Properties): string[] {
  return ['-device', optionValue(driver, properties)];
}

export function blockdev(node: object): string[] {
  return ['-blockdev', JSON.stringify(node)];
}

export const sandbox: readonly string[] = [
  '-sandbox',
  'on,obsolete=deny,elevateprivileges=deny,spawn=deny,resourcecontrol=deny',
];
