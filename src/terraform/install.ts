// Installs the provider in a local mirror, where `tofu init` and `terraform init` find it without a registry.
//
// What is installed is a script that runs the `holdfast` on the PATH. A lock file records its version and checksum, so
// neither may ever change: then one lock file serves every machine and every release of Holdfast.

import { mkdir, rename, writeFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join } from 'node:path';

/** RFC 2606 reserves `.invalid`, so no registry can ever have this address. */
export const providerAddress = 'holdfast.invalid/local/holdfast';
const providerVersion = '1.0.0';

/** Terraform shows the first line of a plugin's standard output if it is no handshake. */
const wrapper = `#!/bin/sh
command -v holdfast >/dev/null || { echo 'The command holdfast is not on the PATH.'; exit 1; }
exec holdfast terraform provider
`;

/** Both programs search it. Creating `~/.terraform.d` instead would make OpenTofu leave its XDG directories. */
export function defaultMirror(env: Readonly<Record<string, string | undefined>>): string {
  const data = env['XDG_DATA_HOME'] || join(env['HOME'] ?? homedir(), '.local/share');
  return join(data, 'terraform/plugins');
}

/** Returns the path of the script. */
export async function installProvider(mirror: string): Promise<string> {
  const platform = `${process.platform}_${process.arch === 'x64' ? 'amd64' : process.arch}`;
  const folder = join(mirror, providerAddress, providerVersion, platform);
  const file = join(folder, `terraform-provider-holdfast_v${providerVersion}`);
  await mkdir(folder, { recursive: true });
  // The checksum covers every file of the folder, so the draft is outside.
  const draft = join(mirror, `.holdfast-${process.pid}`);
  await writeFile(draft, wrapper, { mode: 0o755 });
  await rename(draft, file);
  return file;
}
