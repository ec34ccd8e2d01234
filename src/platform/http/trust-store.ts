// The CAs that certify servers outside the cluster: those of this machine. Node would use a list of its own, and the
// package's OpenSSL is relocated and cannot find the machine's. Connections between hosts never use this store.
//
// `tls.getCACertificates('system')` reads the store only once, so adding or withdrawing a CA would need a restart of the
// daemon. It also returns each CA several times, and with their parsing holds the control thread for 86 instead of 8 ms.

import { readFileSync } from 'node:fs';
import type { SecureContext } from 'node:tls';

/** Of Debian, Arch and Alpine, of Red Hat, and of SUSE. */
const systemBundles = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/ssl/ca-bundle.pem',
];

/** Kept, because parsing a bundle takes long. */
let parsed: { readonly text: string; readonly secureContext: SecureContext } | undefined;
/** The bundles that Node has as its default. */
let defaultText: string | undefined;

function read(path: string | undefined): string[] {
  try {
    return path === undefined ? [] : [readFileSync(path, 'latin1')];
  } catch {
    return [];
  }
}

/** Loading TLS with this module would take a tenth of the time of a local command. */
const tls = () => process.getBuiltinModule('node:tls');

/** In PEM. The system's comes first. */
export function machineBundles(): string[] {
  const [system = tls().rootCertificates.join('\n')] = systemBundles.flatMap(read);
  const added = [process.env.SSL_CERT_FILE, process.env.NODE_EXTRA_CA_CERTS].flatMap(read);
  return [...new Set([system, ...added])];
}

/** Options for a TLS connection that trusts only the user's `ca`, in PEM, or else this machine's CAs. The files are read
 * each time, so `update-ca-certificates` needs no restart. A machine without a store gets Node's list. */
export function trusting(ca?: string | null): { ca: string } | { secureContext: SecureContext } {
  if (ca) return { ca };
  const bundles = machineBundles();
  const text = bundles.join();
  if (parsed?.text !== text)
    parsed = { text, secureContext: tls().createSecureContext({ ca: bundles }) };
  return { secureContext: parsed.secureContext };
}

/** Makes this machine's CAs those of the connections that Node opens by itself. */
export function trustByDefault(): void {
  const bundles = machineBundles();
  if (defaultText !== bundles.join()) tls().setDefaultCACertificates(bundles);
  defaultText = bundles.join();
}
