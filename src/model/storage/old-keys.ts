// Names the VMs that still use a storage's former Ceph key, for the command line and the web UI.

interface Storage {
  readonly oldKeyUsers?: readonly { readonly vm: string; readonly user: string | null }[];
}

/** Such as `db (client.holdfast)`. */
export function oldKeyTexts({ oldKeyUsers = [] }: Storage): string[] {
  return oldKeyUsers.map(({ vm, user }) => `${vm} (${user ? `client.${user}` : 'user unknown'})`);
}
