// Reads and extends the signature databases in a template of OVMF's variables. The store is a log: a variable changes
// when its record is marked as deleted and a new one is appended (edk2's VariableFormat.h).

export type Database = 'db' | 'KEK';

const volumeHeaderLengthAt = 48;
const store = { sizeAt: 16, headerBytes: 28 };
const record = { stateAt: 2, nameSizeAt: 36, dataSizeAt: 40, headerBytes: 60 };
const recordMagic = 0x55aa;
const state = { added: 0x3f, deleted: 0x3c };
/** An EFI_SIGNATURE_LIST. Each of its entries begins with the GUID of its owner. */
const list = { sizeAt: 16, entrySizeAt: 24, headerBytes: 28 };
const x509Guid = Buffer.from('a159c0a5e494a74a87b5ab155c2bf072', 'hex');
const microsoftGuid = Buffer.from('bd9afa775903324dbd6028f4e78f784b', 'hex');

/** Views of the database's current record, and of the unused end of the store. */
function locate(image: Buffer, database: Database): { current: Buffer; free: Buffer } {
  const start = image.readUInt16LE(volumeHeaderLengthAt);
  let rest = image.subarray(
    start + store.headerBytes,
    start + image.readUInt32LE(start + store.sizeAt),
  );
  let current: Buffer | undefined;
  while (rest.length >= record.headerBytes && rest.readUInt16LE(0) === recordMagic) {
    const dataAt = record.headerBytes + rest.readUInt32LE(record.nameSizeAt);
    const end = dataAt + rest.readUInt32LE(record.dataSizeAt);
    const name = rest.toString('utf16le', record.headerBytes, dataAt);
    if (name === `${database}\0` && rest[record.stateAt] === state.added) {
      current = rest.subarray(0, end);
    }
    rest = rest.subarray(Math.ceil(end / 4) * 4);
  }
  if (current === undefined) throw new Error(`OVMF's template has no variable ${database}`);
  return { current, free: rest };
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
