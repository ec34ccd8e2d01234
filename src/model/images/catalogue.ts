// The official cloud images of some distributions, with the files that list their checksums.

export interface CatalogueEntry {
  readonly name: string;
  readonly title: string;
  /** The account that gets the SSH keys. */
  readonly user: string;
  readonly url: string;
  readonly checksumUrl: string;
}

/** Unlike `genericcloud`, the `generic` image has a driver for the CD-ROM drive. */
function debian(version: number, codename: string): CatalogueEntry {
  const folder = `https://cloud.debian.org/images/cloud/${codename}/latest`;
  return {
    name: `debian-${version}`,
    title: `Debian ${version}`,
    user: 'debian',
    url: `${folder}/debian-${version}-generic-amd64.qcow2`,
    checksumUrl: `${folder}/SHA512SUMS`,
  };
}

function ubuntu(version: string, codename: string): CatalogueEntry {
  const folder = `https://cloud-images.ubuntu.com/releases/${codename}/release`;
  return {
    name: `ubuntu-${version}`,
    title: `Ubuntu ${version} LTS`,
    user: 'ubuntu',
    url: `${folder}/ubuntu-${version}-server-cloudimg-amd64.img`,
    checksumUrl: `${folder}/SHA256SUMS`,
  };
}

function almaLinux(version: number): CatalogueEntry {
  const folder = `https://repo.almalinux.org/almalinux/${version}/cloud/x86_64/images`;
  return {
    name: `almalinux-${version}`,
    title: `AlmaLinux ${version}`,
    user: 'almalinux',
    url: `${folder}/AlmaLinux-${version}-GenericCloud-latest.x86_64.qcow2`,
    checksumUrl: `${folder}/CHECKSUM`,
  };
}

/** `download` redirects to any mirror, so the checksums come from Fedora's own server. */
function fedora(version: number, build: string): CatalogueEntry {
  const folder = `fedoraproject.org/pub/fedora/linux/releases/${version}/Cloud/x86_64/images`;
  return {
    name: `fedora-${version}`,
    title: `Fedora ${version}`,
    user: 'fedora',
    url: `https://download.${folder}/Fedora-Cloud-Base-Generic-${version}-${build}.x86_64.qcow2`,
    checksumUrl: `https://dl.${folder}/Fedora-Cloud-${version}-${build}-x86_64-CHECKSUM`,
  };
}

export const catalogue: readonly CatalogueEntry[] = [
  debian(13, 'trixie'),
  debian(12, 'bookworm'),
  ubuntu('24.04', 'noble'),
  ubuntu('22.04', 'jammy'),
  almaLinux(10),
  almaLinux(9),
  fedora(45, '1.4'),
];

export function catalogueEntry(name: string): CatalogueEntry | undefined {
  return catalogue.find((entry) => entry.name === name);
}
