// A Debian guest is restored beside its original, and cloud-init does not set its disk up a second time.

import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { run } from '../../src/lab/program.ts';
import { bridgedLab } from './support/bridged-lab.ts';
import { address, image, MINUTE_MS, patiently, sshCommand } from './support/debian-guest.ts';

test('a restored guest with new MAC addresses gets its network, and does not repeat its first boot', {
  timeout: 30 * MINUTE_MS,
}, async ({ signal }) => {
  expect(existsSync(image), 'run `make debian-image` first').toBe(true);
  const lab = await bridgedLab(signal, { backend: 'builtin' });
  const { folder, cluster } = lab;
  const holdfast = (...args) => lab.holdfast(cluster.hosts[0], ...args);
  const inGuest = (script) => lab.onClient(...sshCommand(folder, 'accept-new', script));
  const [key, userData, repository] = ['key', 'user-data', 'backups'].map((it) => join(folder, it));

  await run(['ssh-keygen', '-q', '-t', 'ed25519', '-N', '', '-f', key]);
  writeFileSync(
    userData,
    '#cloud-config\nwrite_files: [{path: /var/boots, content: "set up\\n", append: true}]\n',
  );
  await holdfast(
    ...['vm', 'create', 'web', '--memory', '512MiB', '--disk', `from=${image}`],
    ...['--nic', 'bridge=br0', '--ip', `${address}/24`],
    ...['--ssh-key', `${key}.pub`, '--user-data', userData],
  );
  await holdfast('vm', 'start', 'web');
  await expect.poll(() => inGuest('cat /var/boots'), patiently).toBe('set up\n');
  const card = await inGuest('cat /sys/class/net/eth0/address');
  await holdfast('vm', 'stop', 'web');
  const created = await holdfast('--output', 'json', 'backup', 'create', 'web', '--to', repository);

  await holdfast('backup', 'restore', JSON.parse(created).id, '--from', repository, '--as', 'twin');
  await holdfast('vm', 'set', 'twin', '--ip', `${address}/24`);
  await holdfast('vm', 'start', 'twin');
  // SSH insists on the host key that it knows for the address.
  await expect.poll(() => inGuest('hostname; cat /var/boots'), patiently).toBe('twin\nset up\n');
  expect(await inGuest('cat /sys/class/net/eth0/address')).not.toBe(card);
});
