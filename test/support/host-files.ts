// Every kind of file in a host's directory and on its data devices, with what protects it from damage or why it needs
// nothing. A file without a row fails the tests that call `filesWithoutRow`.

import { readdirSync } from 'node:fs';
import { join, relative } from 'node:path';

export interface FileKind {
  /** A regular expression for the whole path, from the host's directory. `STORE` is the store or a data device, `RUN` the
   * run directory, and `VM` a guest's folder in it. */
  readonly path: string;
  readonly protection: string;
  /** The test that damages it; absent if the protection is a reason why it needs none. */
  readonly test?: string;
}

const matrix = 'test/suites/damage/small-files.run.ts';

const fileKinds: readonly FileKind[] = [
  {
    path: 'data/(members|settings|policies|level|used-tokens)\\.json(\\.copy)?',
    protection: 'Sealed for its name, host and cluster, and restored from its copy.',
    test: matrix,
  },
  {
    path: 'VM/launch\\.json(\\.copy)?',
    protection: 'Sealed for its VM, and restored from its copy.',
    test: matrix,
  },
  {
    path: '(ca|host)\\.crt|data/(ca|host)\\.crt\\.copy',
    protection: 'Its signature is verified, and it is restored from its copy.',
    test: matrix,
  },
  {
    path: 'host\\.key(\\.next)?',
    protection: 'It must sign for the certificate, or the daemon refuses to start.',
    test: matrix,
  },
  {
    path: '(data/)?ca\\.key',
    protection: "It must sign for the CA's certificate, and is fetched from another holder.",
    test: matrix,
  },
  {
    path: 'data/ca-(rotation|request)\\.json',
    protection: 'Its keys must sign for its certificates. A copy would keep retired keys.',
    test: 'test/machine/platform/ca-rotation.test.ts',
  },
  {
    path: 'config\\.yaml',
    protection: 'People and their tools edit it, so only its syntax and its values are checked.',
    test: matrix,
  },
  { path: 'context\\.yaml', protection: 'People edit it, and the daemon does not read it.' },
  {
    path: 'data/history/.+\\.(log|changes|logins|refusals)',
    protection: 'Each line has a checksum, and other hosts have copies of the events.',
    test: matrix,
  },
  {
    path: 'data/changes/.+',
    protection: 'Sealed for its VM and epoch. Without it, the next backup reads everything.',
    test: 'test/virtual/cluster/backup/changes.property.test.ts',
  },
  {
    path: 'data/stats/.+\\.jsonl',
    protection: 'Only graphs show it. A line that does not parse is skipped.',
  },
  {
    path: 'data/starts\\.json',
    protection: 'At worst, one start is delayed by two leases, or a crash loop is noticed later.',
    test: matrix,
  },
  {
    path: 'data/qualifications\\.json',
    protection:
      'It is sealed, and holds only reports. A damaged one is logged and counts as empty.',
  },
  {
    path: '(data|STORE)/qualify-.+',
    protection: 'Test data of a qualification, which reports any damage to it and then removes it.',
  },
  {
    path: 'data/run-dir',
    protection: 'It matters only if `runDir` has changed while guests run, and is written again.',
    test: matrix,
  },
  {
    path: 'data/update/(lock|run|status|log)',
    protection: 'At worst, the update script runs again, or `cluster update` stops and says so.',
  },
  {
    path: 'STORE/components/.+\\.(head|data)',
    protection: 'One chain of checksums leads from each block to the header.',
    test: 'test/suites/damage/replicas.run.ts',
  },
  {
    path: 'STORE/components/.+\\.ring',
    protection: 'Each record has checksums, and the header says which records must be there.',
    test: 'test/virtual/storage/disk/ring.test.ts',
  },
  {
    path: 'STORE/components/.+\\.draft',
    protection: 'A temporary file, which no later daemon reads.',
  },
  {
    path: 'STORE/registers(/.+|\\.end)',
    protection:
      'Each has checksums. The end note reveals lost votes, and other hosts restore them.',
    test: 'test/suites/damage/votes.run.ts',
  },
  {
    path: 'STORE/age(\\.new)?',
    protection: 'It has a checksum, and the other hosts remember its generation.',
    test: 'test/suites/damage/votes.run.ts',
  },
  {
    path: 'STORE/holdfast-device(\\.new)?',
    protection:
      'Two slots with checksums name cluster, host and device, or the device is not used.',
    test: matrix,
  },
  {
    path: 'STORE/found/.+',
    protection: 'The files of a former store keep their own checksums, and are only read.',
  },
  {
    path: 'STORE/scrub',
    protection: 'Two slots with checksums. Without a good one, the scrub begins again.',
    test: matrix,
  },
  {
    path: 'STORE/installation',
    protection:
      "It must equal the number in the host's certificate, or the daemon refuses to start.",
    test: 'test/e2e/ca-key.test.ts',
  },
  { path: 'STORE/\\.lock|RUN/\\.spare', protection: 'Only its lock or its space is used.' },
  {
    path: 'RUN/(accelerator\\.json|\\.boot-chain|\\.qemu-features|\\.taken-devices/.+)',
    protection: 'A note about this boot of the machine, which is ignored unless it names the boot.',
  },
  {
    path: 'RUN/(\\.last-run|hung)',
    protection: 'It only tells why a daemon has crashed. A line that does not parse is skipped.',
    test: 'test/machine/platform/run-record.test.ts',
  },
  { path: 'VM/(serial|guest)\\.log', protection: 'A log for people.' },
  {
    path: 'VM/(seed\\.iso|efivars-template|keys\\.psk|dh-params\\.pem|screen\\.png|(seed|ceph|tpm|jail)(/.+)?)',
    protection: 'It is made anew for each start, migration or screenshot.',
  },
  { path: 'RUN/(.+\\.sock|disks/.+)', protection: 'A socket has no content.' },
  {
    path: 'data/libguestfs/.+',
    protection: 'The appliance that reads files from backups. It is built again if it is deleted.',
  },
  {
    path: '(.+/)?(\\.[^/]+\\.new|\\.(trial|scratch|tool)[^/]*(/.+)?)|STORE/trial|VM/launch\\.json\\.new|data/\\.image-downloads/.+',
    protection: 'A temporary file, which no later daemon reads.',
  },
];

/** `devices` are the data devices, as paths from the host's directory. */
export function kindOf(path: string, devices: readonly string[] = []): FileKind | undefined {
  return fileKinds.find((kind) => {
    const pattern = kind.path
      .replaceAll('STORE', `(${['data/store', ...devices].join('|')})`)
      .replaceAll('VM', 'RUN/[^/]+')
      .replaceAll('RUN', 'data/run');
    return new RegExp(`^(${pattern})$`).test(path);
  });
}

export function filesIn(hostDir: string): string[] {
  return readdirSync(hostDir, { recursive: true, withFileTypes: true })
    .filter((entry) => !entry.isDirectory())
    .map((entry) => relative(hostDir, join(entry.parentPath, entry.name)));
}

export function filesWithoutRow(hostDir: string, devices: readonly string[] = []): string[] {
  return filesIn(hostDir).filter((path) => kindOf(path, devices) === undefined);
}
