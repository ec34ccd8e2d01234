// Checks a host's key and certificates before they are used. They need no checksum: the CA's certificate is signed by
// itself, the host's by the CA, and the key must sign what the host's certificate verifies. The two certificates are
// restored from copies in `dataDir`. The key has no copy, because a secret is kept only where the configuration says.

import { createPrivateKey, sign, verify, X509Certificate } from 'node:crypto';
import { realpath } from 'node:fs/promises';
import { join } from 'node:path';
import { HoldfastError } from '../../model/errors.ts';
import { copyOf, type FileDamage } from '../../model/primitives/seal.ts';
import { smallFile, writeFileDurably } from '../../platform/disk/durable-file.ts';
import type { TlsCredentials } from '../../platform/net/identity.ts';
import { isSignedBy } from '../../platform/net/trust.ts';
import { assertOwnCertificate, nextKeyPath } from '../ca/host-credentials.ts';
import { readNextCa } from '../ca/next-ca.ts';
import type { HostConfig } from '../config.ts';

type Config = Pick<HostConfig, 'name' | 'file' | 'dataDir' | 'tls'>;
type Certificates = Pick<TlsCredentials, 'ca' | 'certificate'>;
type Kind = keyof Certificates;
type OnDamage = (damage: FileDamage) => void;

const kinds: readonly Kind[] = ['ca', 'certificate'];
const copyPath = (dataDir: string, kind: Kind): string =>
  copyOf(join(dataDir, kind === 'ca' ? 'ca.crt' : 'host.crt'));

export const resolved = (path: string): Promise<string> => realpath(path).catch(() => path);

/** The texts of a certificate's file and of its copy, as far as they can be read. */
export async function candidatesFor({ dataDir, tls }: Config, kind: Kind): Promise<string[]> {
  const paths = [tls[kind], copyPath(dataDir, kind)];
  const texts = await Promise.all(paths.map((path) => smallFile(path).read().catch(String)));
  return texts.filter((text) => text !== null);
}

/** Resolves with the CA's certificate. Rejects with `bad-request`, and names the file, if there are no key and
 * certificates of this host that fit each other. */
export async function checkCredentialFiles(config: Config, onDamage: OnDamage): Promise<string> {
  const next = await readNextCa(config);
  // Such a rotation overrides the files, which may be any mixture of old and new.
  if (next?.phase === 'done') return next.ca;
  const { tls, dataDir } = config;
  const keyPaths = [tls.key, nextKeyPath(await resolved(tls.key))];
  const keys = await Promise.all(keyPaths.map((path) => smallFile(path).read()));
  const cas = (await candidatesFor(config, 'ca')).filter((ca) => isSignedBy(ca, ca));
  const certificates = await candidatesFor(config, 'certificate');
  const ofKey = certificates.filter((one) => keys.some((key) => isKeyOf(one, key ?? '')));
  const chains = (some: readonly string[]): Certificates[] =>
    some.flatMap((certificate) =>
      cas.filter((ca) => isSignedBy(ca, certificate)).map((ca) => ({ ca, certificate })),
    );
  const [good] = chains(ofKey);
  if (good === undefined) {
    if (ofKey[0] !== undefined) assertOwnCertificate(config, ofKey[0]);
    const hasChain = chains(certificates).length > 0;
    throw refusal(config, cas.length === 0 ? 'ca' : hasChain ? 'key' : 'certificate');
  }
  assertOwnCertificate(config, good.certificate);
  for (const kind of kinds) {
    const text = await smallFile(tls[kind]).read().catch(String);
    if (text === good[kind]) continue;
    await writeFileDurably(await resolved(tls[kind]), good[kind], 0o644);
    const how = text === null ? 'missing' : 'damaged';
    onDamage({ path: tls[kind], how, goodPath: copyPath(dataDir, kind) });
  }
  await keepCertificateCopies(dataDir, good);
  return good.ca;
}

/** Never rejects: a copy that is missing or old only fails to help. */
export async function keepCertificateCopies(dataDir: string, good: Certificates): Promise<void> {
  for (const kind of kinds) {
    const copy = smallFile(copyPath(dataDir, kind));
    if ((await copy.read().catch(String)) !== good[kind])
      await copy.write(good[kind]).catch(() => {});
  }
}

export function refusal({ tls, file }: Config, kind: Kind | 'key'): HoldfastError {
  const copyCa = `Replace ${tls.ca} with the ca.crt of another host of this cluster`;
  const reissue = `\`holdfast host reissue-certificate --config ${file}\``;
  const [text, hint] = {
    ca: [`${tls.ca} is missing or damaged`, `${copyCa}.`],
    certificate: [
      `${tls.certificate} is missing or damaged, or is not signed by ${tls.ca}`,
      `${copyCa} if the two differ. Otherwise get a new certificate: ${reissue}.`,
    ],
    key: [
      `${tls.key} is missing or damaged, or is not the key of ${tls.certificate}`,
      `Get a new key and certificate: ${reissue}.`,
    ],
  }[kind] as [string, string];
  return new HoldfastError('bad-request', text, { hint });
}

/** A key's file has both halves, and `checkPrivateKey` compares only the public one. */
function isKeyOf(certificate: string, key: string): boolean {
  try {
    const [issued, own] = [new X509Certificate(certificate), createPrivateKey(key)];
    const data = Buffer.from('holdfast key check');
    const isSigner = verify('sha256', data, issued.publicKey, sign('sha256', data, own));
    return isSigner && issued.checkPrivateKey(own);
  } catch {
    return false;
  }
}
