import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { grubSetting, keptArguments } from '../../../src/installer/system/kernel-arguments.ts';

it.each([
  ['boot=live quiet\n', []],
  ['quiet --- ivrs_ioapic[4]=00:14.0  pci=a;b\n', ['ivrs_ioapic[4]=00:14.0', 'pci=a;b']],
  ['quiet --- "acpi_osi=Windows 2020" nomodeset', ['acpi_osi=Windows 2020', 'nomodeset']],
  ['quiet --- acpi_osi=\\"Windows 2020\\" a=\\\\b', ['acpi_osi=Windows 2020', 'a=\\b']],
])('keeps what follows --- in %j', (commandLine, expected) => {
  expect(keptArguments(commandLine)).toEqual(expected);
});

it('quotes each argument for the shell, and within that for GRUB', () => {
  const words = ['console=tty0', 'memmap=4G$2G', 'a[4]=!b;c', 'a=b c', "it's", '`id`\\', '*'];
  // GRUB's single quotes are those of the shell, so `eval` reads the words as GRUB does.
  const script = `${grubSetting(words)}\neval "set -- $GRUB_CMDLINE_LINUX"; printf '%s\\n' "$@"`;
  expect(execFileSync('sh', ['-c', script], { encoding: 'utf8' })).toBe(`${words.join('\n')}\n`);
});
