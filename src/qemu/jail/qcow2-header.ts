// Reads the names of other files from a qcow2 header (https://www.qemu.org/docs/master/interop/qcow2.html), and tells
// the format of a backing file for which the header records none.

export interface Qcow2References {
  readonly backingFile: string | null;
  readonly backingFormat: string | null;
  readonly dataFile: string | null;
}

const extensionTypes = { end: 0, backingFormat: 0xe279_2aca, dataFile: 0x4441_5441 };
const externalDataFileBit = 4;
const version2HeaderBytes = 72;

/** Format, offset and magic. Version 1 of qcow2 is a format of its own. */
const signatures: readonly (readonly [string, number, string])[] = [
  ['qcow', 0, 'QFI\xfb\0\0\0\x01'],
  ['qcow2', 0, 'QFI\xfb'],
  ['qed', 0, 'QED\0'],
  ['vmdk', 0, 'KDMV'],
  ['vmdk', 0, 'COWD'],
  ['vmdk', 0, '# Disk DescriptorFile'],
  ['vhdx', 0, 'vhdxfile'],
  ['vpc', 0, 'conectix'],
  ['parallels', 0, 'WithoutFreeSpace'],
  ['parallels', 0, 'WithouFreSpacExt'],
  ['luks', 0, 'LUKS\xba\xbe'],
  ['bochs', 0, 'Bochs Virtual HD Image'],
  ['vdi', 64, '\x7f\x10\xda\xbe'],
];

export function probedFormat(start: Buffer): string {
  const found = signatures.find(
    ([, offset, magic]) => start.toString('latin1', offset, offset + magic.length) === magic,
  );
  return found?.[0] ?? 'raw';
}

/** Whether an image in another format than qcow2 has a backing file. */
export function hasForeignBacking(format: string, start: Buffer): boolean {
  if (format === 'vmdk') return start.includes('parentFileNameHint');
  if (start.length < 24) return false;
  if (format === 'qcow') return start.readBigUInt64BE(8) !== 0n;
  return format === 'qed' && (start.readUInt8(16) & 1) !== 0;
}

/** `start` is the beginning of the file. Anything but a qcow2 image has no references. Throws if the header is
 * damaged. */
export function qcow2References(start: Buffer): Qcow2References {
  if (probedFormat(start) !== 'qcow2') {
    return { backingFile: null, backingFormat: null, dataFile: null };
  }
  const slice = (offset: number, bytes: number): Buffer => {
    if (offset + bytes > start.length) throw new Error('its qcow2 header is damaged');
    return start.subarray(offset, offset + bytes);
  };
  const numberAt = (offset: number): number => slice(offset, 4).readUInt32BE();
  const isVersion3 = numberAt(4) >= 3;
  const nameOffset = Number(slice(8, 8).readBigUInt64BE());
  const end = nameOffset === 0 ? 2 ** numberAt(20) : nameOffset;
  const extensions = new Map<number, string>();
  let offset = isVersion3 ? numberAt(100) : version2HeaderBytes;
  while (offset < end && numberAt(offset) !== extensionTypes.end) {
    const bytes = numberAt(offset + 4);
    extensions.set(numberAt(offset), slice(offset + 8, bytes).toString());
    offset += 8 + Math.ceil(bytes / 8) * 8;
  }
  const hasDataFile = isVersion3 && (numberAt(76) & externalDataFileBit) !== 0;
  return {
    backingFile: nameOffset === 0 ? null : slice(nameOffset, numberAt(16)).toString() || null,
    backingFormat: extensions.get(extensionTypes.backingFormat) ?? null,
    dataFile: hasDataFile ? (extensions.get(extensionTypes.dataFile) ?? null) : null,
  };
}
