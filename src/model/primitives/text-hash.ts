// A quick hash of a text, which is the same on every host.

/** FNV-1a with the final mixing of murmur3, as a signed integer of 32 bits. Directories compare digests that are made of it,
 * so it must never change. It must not be linear, as CRC is: if the ballots of two objects moved by the same amount in
 * opposite directions, the sum of their hashes would stay as it was. */
export function textHash(text: string): number {
  let value = 0x811c9dc5;
  for (let index = 0; index < text.length; index += 1) {
    value = Math.imul(value ^ text.charCodeAt(index), 0x01000193);
  }
  value = Math.imul(value ^ (value >>> 16), 0x85ebca6b);
  value = Math.imul(value ^ (value >>> 13), 0xc2b2ae35);
  return value ^ (value >>> 16);
}
