// Reads and extends OVMF's variables, such as its signature databases. The store is a log: a variable changes
// when its record is marked as deleted and a new one is appended (edk2's VariableFormat.h).

export type Database = 'db' | 'KEK';

const volumeHeaderLengthAt = 48;
const store = { sizeAt: 16, headerBytes: 28 };
const record = {
  stateAt: 2,
  attributesAt: 4,
  nameSizeAt: 36,
  dataSizeAt: 40,
  guidAt: 44,
  headerBytes: 60,
};
const recordMagic = 0x55aa;
const state = { added: 0x3f, deleted: 0x3c };
const erased = 0xff;
/** Non-volatile, and visible at boot and at run time. */
const plainAttributes = 7;
const globalGuid = Buffer.from('61dfe48bca93d211aa0d00e098032b8c', 'hex');
/** An EFI_SIGNATURE_LIST. Each of its entries begins with the GUID of its owner. */
const list = { sizeAt: 16, entrySizeAt: 24, headerBytes: 28 };
const x509Guid = Buffer.from('a159c0a5e494a74a87b5ab155c2bf072', 'hex');
const microsoftGuid = Buffer.from('bd9afa775903324dbd6028f4e78f784b', 'hex');

const dataOffset = (entry: Buffer): number =>
  record.headerBytes + entry.readUInt32LE(record.nameSizeAt);
const nameOf = (entry: Buffer): string =>
  entry.toString('utf16le', record.headerBytes, dataOffset(entry) - 2);
const isGlobal = (entry: Buffer): boolean =>
  globalGuid.equals(entry.subarray(record.guidAt, record.headerBytes));

/** Views of the current records, and of the unused end of the store. */
function scan(image: Buffer): { entries: Buffer[]; free: Buffer } {
  const start = image.readUInt16LE(volumeHeaderLengthAt);
  let rest = image.subarray(
    start + store.headerBytes,
    start + image.readUInt32LE(start + store.sizeAt),
  );
  const entries: Buffer[] = [];
  while (rest.length >= record.headerBytes && rest.readUInt16LE(0) === recordMagic) {
    const end = dataOffset(rest) + rest.readUInt32LE(record.dataSizeAt);
    if (rest[record.stateAt] === state.added) entries.push(rest.subarray(0, end));
    rest = rest.subarray(Math.ceil(end / 4) * 4);
  }
  return { entries, free: rest };
}

function locate(image: Buffer, database: Database): { current: Buffer; free: Buffer } {
  const { entries, free } = scan(image);
  const current = entries.findLast((entry) => nameOf(entry) === database);
  if (current === undefined) throw new Error(`OVMF's template has no variable ${database}`);
  return { current, free };
}

/** The data of the variables that UEFI itself defines, keyed by their names. */
export function globalVariables(image: Buffer): Map<string, Buffer> {
  const entries = scan(image).entries.filter(isGlobal);
  return new Map(entries.map((entry) => [nameOf(entry), entry.subarray(dataOffset(entry))]));
}

/** Changes `image`. Only for variables that are not signed. */
export function setGlobalVariable(image: Buffer, name: string, data: Buffer): void {
  const { entries, free } = scan(image);
  const encodedName = Buffer.from(`${name}\0`, 'utf16le');
  const next = Buffer.concat([Buffer.alloc(record.guidAt), globalGuid, encodedName, data]);
  if (!free.subarray(0, next.length).equals(Buffer.alloc(next.length, erased)))
    throw new Error('the UEFI variables are full or damaged');
  next.writeUInt16LE(recordMagic);
  next[record.stateAt] = state.added;
  next.writeUInt32LE(plainAttributes, record.attributesAt);
  next.writeUInt32LE(encodedName.length, record.nameSizeAt);
  next.writeUInt32LE(data.length, record.dataSizeAt);
  next.copy(free);
  for (const entry of entries)
    if (isGlobal(entry) && nameOf(entry) === name) entry[record.stateAt] = state.deleted;
}

export function hasCertificate(image: Buffer, database: Database, commonName: string): boolean {
  return locate(image, database).current.includes(commonName);
}

/** Changes `image`. The certificate is in DER, and is enrolled as Microsoft's. */
export function addCertificate(image: Buffer, database: Database, certificate: Buffer): void {
  const added = Buffer.concat([Buffer.alloc(list.headerBytes), microsoftGuid, certificate]);
  x509Guid.copy(added);
  added.writeUInt32LE(added.length, list.sizeAt);
  added.writeUInt32LE(added.length - list.headerBytes, list.entrySizeAt);

  const { current, free } = locate(image, database);
  const next = Buffer.concat([current, added]);
  if (next.length > free.length) throw new Error(`OVMF's template has no room in ${database}`);
  next.writeUInt32LE(current.readUInt32LE(record.dataSizeAt) + added.length, record.dataSizeAt);
  next.copy(free);
  current[record.stateAt] = state.deleted;
}
