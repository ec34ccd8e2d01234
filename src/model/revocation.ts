// The certificates of one host name are ordered: by installation, and within it by generation. To revoke is to raise the
// oldest version that is accepted. See docs/internals/protocols/revocation.md.

/** An absent number is 1. */
export interface CertificateVersion {
  readonly installation?: number;
  readonly generation?: number;
}

/** The oldest accepted version, by host name. */
export type RevocationList = ReadonlyMap<string, CertificateVersion>;

/** Where the HTTPS port serves its list, to anybody. */
export const revocationListPath = '/revoked-certificates';

export function isOlder(one: CertificateVersion, other: CertificateVersion = {}): boolean {
  const installations = (one.installation ?? 1) - (other.installation ?? 1);
  return (installations || (one.generation ?? 1) - (other.generation ?? 1)) < 0;
}

type Member = CertificateVersion & { readonly name: string; readonly removed?: true };

export function oldestAccepted(member: Member): CertificateVersion {
  const { installation = 1, generation = 1, removed } = member;
  return removed ? { installation: installation + 1 } : { installation, generation };
}

export function revocationsOf(members: readonly Member[]): RevocationList {
  const entries = members.map((member) => [member.name, oldestAccepted(member)] as const);
  return new Map(entries.filter(([, oldest]) => isOlder({}, oldest)));
}

/** For example `h2:1.3,h5:2.1`. */
export function formatRevocations(list: RevocationList): string {
  return [...list]
    .map(([host, { installation = 1, generation = 1 }]) => `${host}:${installation}.${generation}`)
    .join(',');
}

/** Null if the text is no list. Lists that were joined by newlines are merged. */
export function parseRevocations(text: string): RevocationList | null {
  const list = new Map<string, CertificateVersion>();
  for (const entry of text.split(/[,\n]/).filter(Boolean)) {
    const [, host, installation, generation] =
      /^([\w.-]+):(\d{1,15})\.(\d{1,15})$/.exec(entry) ?? [];
    if (host === undefined) return null;
    const oldest = { installation: Number(installation), generation: Number(generation) };
    if (!isOlder(oldest, list.get(host))) list.set(host, oldest);
  }
  return list;
}
