import { expect, it } from 'vitest';
import { V2vOutput } from '../../../../src/daemon/convert/v2v-output.ts';
import { addressOptions } from '../../../../src/daemon/convert/v2v-process.ts';

it('passes addresses in the order of virt-v2v: address, gateway, prefix length, name servers', () => {
  const mac = '00:50:56:80:00:07';
  expect(
    addressOptions([
      { mac, address: '192.0.2.5/24', gateway: '192.0.2.1', dns: ['192.0.2.2', '192.0.2.3'] },
      { mac, address: '2001:db8::5/64' },
    ]),
  ).toEqual([
    ...['--mac', `${mac}:ip:192.0.2.5,192.0.2.1,24,192.0.2.2,192.0.2.3`],
    ...['--mac', `${mac}:ip:2001:db8::5,,64`],
  ]);
});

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

it.each([
  [
    [
      'btrfsvol:/dev/sda2/@/.snapshots/1/snapshot',
      '/dev/sda2',
      'btrfsvol:/dev/sda2/@/.snapshots/7/snapshot',
    ],
    2,
  ],
  [['/dev/sda2', '/dev/sdb1'], null],
  [
    ['btrfsvol:/dev/sda2/@/.snapshots/1/snapshot', 'btrfsvol:/dev/sda2/@/.snapshots/2/snapshot'],
    null,
  ],
])('chooses among the roots %j only if all others are snapshots', (roots, wanted) => {
  const output = new V2vOutput(() => {});
  const answers: (number | null)[] = [];
  output.onRootChoice = (number) => answers.push(number);
  const list = roots.map((root, index) => ` [${index + 1}] ${root} (SLES 15)\n`).join('');
  const read = output.reader('stdout');
  read(`\n***\n${list}\nEnter a num`);
  read('ber between 1 and 3, or ‘exit’: ');
  expect(answers).toEqual([wanted]);
  if (wanted === null) read('{ "type": "error", "message": "connection closed" }\n');
  expect(output.complaint).toEqual(wanted === null ? expect.stringContaining('multi-boot') : null);
});

it.each([
  ['windows', 'true', 1],
  ['windows', 'false', 0],
  ['linux', 'true', 0],
])('notes a clock that will be wrong: %s with UTC %s', (type, isUtc, count) => {
  const output = new V2vOutput(() => {});
  output.reader('stderr')(`i_type = ${type}\n${`gcaps_rtc_utc = ${isUtc}\n`.repeat(2)}`);
  expect(output.notes).toHaveLength(count);
});
