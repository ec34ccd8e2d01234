// A VM's cloud-init settings. Each host generates the NoCloud seed from them.

import { inSameSubnet, ipVersion } from '../network/ip.ts';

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
  /** The answer file of Windows Setup, with its placeholders. It is as secret as the user data. */
  readonly unattend?: string;
  /** Absent: derived from the VM's id. Each copy but a clone keeps that of its original. */
  readonly instanceId?: string;
  /** Counts the changes of the user data. Each makes a new instance. */
  readonly userDataRevision?: number;
  /** The `keySuffix` of each key that the guest must drop. Present once keys or user data have changed. */
  readonly removedKeys?: readonly string[];
}

/** What tells cloud-init whether it has set these disks up before. */
export type Instance = Pick<CloudInit, 'instanceId' | 'userDataRevision'>;

export function instanceOf({ instanceId, userDataRevision }: CloudInit): Instance {
  return { ...(instanceId && { instanceId }), ...(userDataRevision && { userDataRevision }) };
}

/** For a VM that gets the disks of another instance. */
export function withInstance<Spec extends { readonly cloudInit?: CloudInit }>(
  spec: Spec,
  instance: Instance | undefined,
): Spec {
  if (!spec.cloudInit || !instance || instance.instanceId === spec.cloudInit.instanceId)
    return spec;
  const { instanceId: _id, userDataRevision: _revision, ...rest } = spec.cloudInit;
  return { ...spec, cloudInit: { ...rest, ...instance } };
}

/** More than a VM can have at once. */
export const maxRemovedKeys = 256;

const keyPattern = /(?:^|\s)(?:ssh|ecdsa|sk)-[\w@.-]+ (AAAA[A-Za-z0-9+/]{20,})={0,2}(?: |$)/;

/** Both are kept in the VM's record, which every change of its lock rewrites. An answer file counts as user data. */
export const maxUserDataBytes = 32 * 1024;
export const maxSshKeysBytes = 16 * 1024;

/** Whether the text is one line of `authorized_keys`: options if any, type, key, comment if any. */
export function isPublicKey(line: string): boolean {
  return keyPattern.test(line) && !/[\p{Cc}\p{Zl}\p{Zp}]/u.test(line);
}

/** The end of a key's base64 text, which identifies it whatever its options and comment are. */
export function keySuffix(line: string): string {
  return keyPattern.exec(line)?.[1]?.slice(-96) ?? '';
}

/** Null if a guest could use the address. */
export function addressProblem({ address, gateway, dns = [] }: StaticAddress): string | null {
  const [, host = '', digits = ''] = /^([^/]+)\/(\d{1,3})$/.exec(address) ?? [];
  const version = ipVersion(host);
  const prefix = Number(digits);
  if (version === null || prefix < 1 || prefix > (version === 4 ? 32 : 128))
    return `expected ADDRESS/PREFIX, such as 192.0.2.50/24, found "${address}"`;
  if (gateway !== undefined && ipVersion(gateway) !== version)
    return `expected an IPv${version} address as gateway, found "${gateway}"`;
  if (gateway !== undefined && version === 4 && !inSameSubnet(host, gateway, prefix))
    return `the gateway ${gateway} is outside the subnet of ${address}`;
  const wrong = dns.find((server) => ipVersion(server) === null);
  return wrong === undefined ? null : `expected an IP address as dns, found "${wrong}"`;
}

/** In the syntax of `--ip`. */
export function ipText(config: IpConfig): string {
  if (config === 'dhcp') return config;
  const { address, gateway, dns = [] } = config;
  const via = gateway === undefined ? [] : [`gateway=${gateway}`];
  return [address, ...via, ...dns.map((server) => `dns=${server}`)].join(',');
}
