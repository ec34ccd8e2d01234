import { expect, it } from 'vitest';
import { V2vOutput } from '../../../../src/daemon/convert/v2v-output.ts';

it('knows no drivers until virt-v2v has named both, and takes its last answer', () => {
  const output = new V2vOutput(() => {});
  const read = output.reader('stderr');
  read('gcaps_block_bus = virtio-blk\ngcaps_net_');
  expect(output.drivers).toBeNull();
  read('bus = virtio-net\n');
  expect(output.drivers).toEqual({ virtioDisks: true, virtioCards: true });
  read('gcaps_block_bus = ide\ngcaps_net_bus = rtl8139\n');
  expect(output.drivers).toEqual({ virtioDisks: false, virtioCards: false });
});

it('bounds and escapes what a guest makes it print', () => {
  const output = new V2vOutput(() => {});
  const warning = JSON.stringify({ type: 'warning', message: `a\n\u001b[2J${'b'.repeat(5000)}` });
  output.reader('stdout')(`null\n{\n${`${warning}\n`.repeat(50)}`);
  output.reader('stderr')('detected bootloader grub2 at /boot/efi/EFI/../grub.cfg\n');
  expect(output.notes).toHaveLength(20);
  expect(output.notes[0]).toMatch(/^virt-v2v: a \\u001b\[2Jb{1,600}$/);
  expect(output.loaderFolder).toBeNull();
});
