// Compares bytes in the core, which has no `Buffer`.

export function isSameBytes(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false;
  const [ofA, ofB] = [viewOf(a), viewOf(b)];
  let at = 0;
  while (at + 4 <= a.length && ofA.getInt32(at) === ofB.getInt32(at)) at += 4;
  while (at < a.length && a[at] === b[at]) at++;
  return at === a.length;
}

const viewOf = ({ buffer, byteOffset, length }: Uint8Array): DataView =>
  new DataView(buffer, byteOffset, length);
