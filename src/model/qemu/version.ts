// QEMU's version numbers, such as `10.0.2`. The first two numbers name a series, and the third a stable release of it.

/** From here on, the third number means a snapshot or a release candidate of the next series. */
const firstPreview = 50;

export function isRelease(version: string | null | undefined): version is string {
  return Number(/^\d+\.\d+\.(\d+)$/.exec(version ?? '')?.[1]) < firstPreview;
}

/** Also for names that end in a version, such as machine types. */
export const compareVersions = (a: string, b: string): number =>
  a.localeCompare(b, 'en', { numeric: true });

export const seriesOf = (version: string): string => version.split('.', 2).join('.');
