// Writes a VM's folder as ESXi lays it out. QEMU cannot create ESXi's snapshot formats, but reads both and writes vmfsSparse.

import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';

export class VmwareFolder {
  readonly vmx: string;
  /** The descriptor of the layer that the VM writes to. */
  top = '';
  /** Further keys for the next `.vmx`. */
  settings: Record<string, string> = {};
  readonly #folder: string;
  readonly #name: string;
  readonly #sectors: number;
  #snapshots = 0;

  constructor(datastore: string, name: string, sizeBytes = 40 * 2 ** 20) {
    this.#folder = join(datastore, name);
    this.#name = name;
    this.#sectors = sizeBytes / 512;
    this.vmx = this.at(`${name}.vmx`);
    mkdirSync(this.#folder, { recursive: true });
    writeFileSync(this.at(`${name}-flat.vmdk`), randomBytes(2 ** 20));
    truncateSync(this.at(`${name}-flat.vmdk`), sizeBytes);
    this.#addLayer(name, 'vmfs', 'flat', 'parentCID=ffffffff');
  }

  at(name: string): string {
    return join(this.#folder, name);
  }

  powerOn(): void {
    writeFileSync(`${this.vmx}.lck`, '');
  }

  powerOff(): void {
    rmSync(`${this.vmx}.lck`);
  }

  /** Runs commands of `qemu-io` on the disk. */
  write(...commands: string[]): void {
    execFileSync('qemu-io', ['-f', 'vmdk', ...commands.flatMap((one) => ['-c', one]), this.top]);
  }

  /** A seSparse layer comes with some data, zeros and unmapped grains. */
  snapshot(type: 'vmfsSparse' | 'seSparse' = 'vmfsSparse'): void {
    const name = `${this.#name}-00000${++this.#snapshots}`;
    const [suffix, content] =
      type === 'seSparse' ? (['sesparse', seSparse] as const) : (['delta', vmfsSparse] as const);
    writeFileSync(this.at(`${name}-${suffix}.vmdk`), content(this.#sectors));
    const id = /^CID=(\w+)/m.exec(readFileSync(this.top, 'latin1'))?.[1];
    this.#addLayer(
      name,
      type,
      suffix,
      `parentCID=${id}\nparentFileNameHint="${basename(this.top)}"`,
    );
  }

  attach(descriptor: string): void {
    this.top = this.at(descriptor);
    const keys = {
      'config.version': 8,
      displayName: this.#name,
      guestOS: 'debian12-64',
      memSize: 512,
      'scsi0.present': 'TRUE',
      'scsi0.virtualDev': 'pvscsi',
      'scsi0:0.present': 'TRUE',
      'scsi0:0.fileName': descriptor,
    };
    const lines = Object.entries({ ...keys, ...this.settings }).map(
      ([key, value]) => `${key} = "${value}"\n`,
    );
    writeFileSync(this.vmx, lines.join(''));
  }

  #addLayer(name: string, type: string, suffix: string, parent: string): void {
    const head = `# Disk DescriptorFile\nversion=1\nCID=1000000${this.#snapshots}\n${parent}\ncreateType="${type}"`;
    const extent = `RW ${this.#sectors} ${type.toUpperCase()} "${name}-${suffix}.vmdk"`;
    writeFileSync(
      this.at(`${name}.vmdk`),
      `${head}\n\n# Extent description\n${extent}\n\nddb.adapterType = "lsilogic"\n`,
    );
    this.attach(`${name}.vmdk`);
  }
}

function vmfsSparse(sectors: number): Buffer {
  const tables = Math.ceil(sectors / 4096);
  const firstTable = 4 + Math.ceil(tables / 128);
  const end = firstTable + 32 * tables;
  const file = Buffer.alloc(end * 512);
  file.write('COWD');
  for (const [index, value] of [1, 3, sectors, 1, 4, tables, end].entries())
    file.writeUInt32LE(value, 4 + 4 * index);
  // QEMU does not allocate tables.
  for (let table = 0; table < tables; table++)
    file.writeUInt32LE(firstTable + 32 * table, 2048 + 4 * table);
  return file;
}

function seSparse(sectors: number): Buffer {
  const [directory, tables, grains] = [8, 64, 256];
  const file = Buffer.concat([Buffer.alloc(grains * 512), randomBytes(4098 * 4096)]);
  const header = {
    0: 0xcafebabe,
    8: 0x200000001,
    16: sectors,
    24: 8,
    32: 64,
    80: 1,
    128: directory,
    136: 1,
    144: tables,
    192: grains,
    512: 0xcafecafe,
  };
  for (const [at, value] of Object.entries(header))
    file.writeBigUInt64LE(BigInt(value), Number(at));
  const put = (sector: number, entries: bigint[]): void => {
    for (const [index, entry] of entries.entries())
      file.writeBigUInt64LE(entry, sector * 512 + 8 * index);
  };
  const grain = (number: bigint): bigint =>
    (3n << 60n) | ((number & 0xfffn) << 48n) | (number >> 12n);
  put(directory, [(1n << 60n) | 1n, 0n, 1n << 60n]);
  put(tables + 64, [grain(4097n), 0n, 1n << 60n, 2n << 60n, grain(1n), grain(2n), grain(0n)]);
  put(tables, [0n, grain(5n)]);
  return file;
}
