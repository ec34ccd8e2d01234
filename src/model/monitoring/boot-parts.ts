// The parts of a machine's boot before the kernel, whose change can keep the TPM from unlocking a volume.

const changeTexts = {
  shim: 'shim has changed',
  loader: 'the boot loader has changed',
  'secure-boot': 'the keys or revocations of Secure Boot have changed',
  firmware: 'a firmware update is waiting',
} as const;

export type BootPart = keyof typeof changeTexts;

/** A later release may report parts that this one does not know. */
export function bootChangeText(parts: readonly BootPart[]): string {
  return parts.map((part) => changeTexts[part] ?? `${part} has changed`).join(', and ');
}
