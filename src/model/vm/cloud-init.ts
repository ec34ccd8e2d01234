// A VM's cloud-init settings. Each host generates the NoCloud seed from them.

export interface StaticAddress {
  /** IPv4 or IPv6, with the prefix length: `192.0.2.50/24`. */
  readonly address: string;
  readonly gateway?: string;
  readonly dns?: readonly string[];
}

export type IpConfig = 'dhcp' | StaticAddress;

export interface CloudInit {
  /** Public keys, one line of `authorized_keys` each. */
  readonly sshKeys?: readonly string[];
  /** By the name of a network card. Without an entry, the first card uses DHCP and the others are left alone. */
  readonly ip?: Readonly<Record<string, IpConfig>>;
  /** Handed to the guest unchanged. */
  readonly userData?: string;
  /** Absent: derived from the VM's id. A recovered VM keeps that of its original. From feature level 2. */
  readonly instanceId?: string;
}

/** Both are kept in the VM's record, which every change of its lock rewrites. */
export const maxUserDataBytes = 32 * 1024;
export const maxSshKeysBytes = 16 * 1024;

/** Whether the text is one line of `authorized_keys`: options if any, type, key, comment if any. */
export function isPublicKey(line: string): boolean {
  const key = /(^|\s)(ssh|ecdsa|sk)-[\w@.-]+ AAAA[A-Za-z0-9+/]{20,}={0,2}( |$)/;
  return key.test(line) && !/[\p{Cc}\p{Zl}\p{Zp}]/u.test(line);
}
