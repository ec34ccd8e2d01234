// The two kinds of guest that the demo can run: the built-in one and Debian. Both count on their disks and serve the
// counter over HTTP.

import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { ApiClient } from '../../api/client/client.ts';
import { debianImage, isCheckout } from '../../daemon/artifacts/artifacts.ts';
import { run } from '../../lab/program.ts';
import type { VmReply } from '../../schema/vm/vm.ts';
import { createWithImages, planImport } from '../images/import.ts';
import { builtInGuest } from '../shell/built-in-guest.ts';
import { UsageError } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';
import type { GuestLink } from './network.ts';

const MiB = 2 ** 20;

export interface GuestKind {
  /** Generous, because emulated guests boot slowly when several start at once on few processors. */
  readonly bootTimeoutMs: number;
  /** Where the guest says which numbers it has written. */
  readonly reportsOn: 'console' | 'service';
  /** The private key that logs in to the guests, if they have SSH. */
  readonly sshKeyFile: string | null;
  create(client: ApiClient, name: string, link: GuestLink): Promise<VmReply>;
}

export const counterGuest: GuestKind = {
  bootTimeoutMs: 90_000,
  reportsOn: 'console',
  sshKeyFile: null,
  create: (client, name, { nic, ip }) =>
    client.call('POST /v1/vms', {
      body: {
        name,
        memoryBytes: 96 * MiB,
        disks: [{ sizeBytes: 256 * MiB }],
        boot: builtInGuest,
        nics: [nic],
        cloudInit: { ip: { nic0: ip } },
      },
    }),
};

export function assertDebianImage(): void {
  if (existsSync(debianImage)) return;
  if (!isCheckout()) {
    throw new UsageError(
      "--debian needs an image that is built only in a checkout of Holdfast's sources.",
      'Run `holdfast demo` without it to use the built-in guest.',
    );
  }
  throw new UsageError(`${debianImage} does not exist.`, 'Build it with `make debian-image`.');
}

/** Generates an SSH key in `folder`. */
export async function debianGuest(
  session: Session,
  folder: string,
  signal: AbortSignal,
): Promise<GuestKind> {
  const sshKeyFile = join(folder, 'id_ed25519');
  await run(['ssh-keygen', '-q', '-t', 'ed25519', '-N', '', '-C', 'demo', '-f', sshKeyFile]);
  const sshKeys = [(await readFile(`${sshKeyFile}.pub`, 'utf8')).trim()];
  return {
    bootTimeoutMs: 600_000,
    reportsOn: 'service',
    sshKeyFile,
    async create(client, name, { nic, ip }) {
      const plan = await planImport({
        name,
        memoryBytes: 512 * MiB,
        disks: [{ from: { file: debianImage } }],
        boot: 'disk',
        // Emulating it is much faster than emulating a recent processor.
        cpuModel: 'qemu64',
        nics: [nic],
        cloudInit: { sshKeys, ip: { nic0: ip } },
      });
      return createWithImages(session, client, plan, signal);
    },
  };
}
