// Reading VM files: encodings, limits, several VMs, and every mistake with its line.

import { mkdtempSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { readVmFiles, type VmFileOptions } from '../../../src/cli/create/vm-file.ts';
import { FileError } from '../../../src/cli/shell/failure.ts';

const folder = mkdtempSync(join(tmpdir(), 'hf-vm-file-'));
const path = join(folder, 'vm.yaml');
afterAll(() => rmSync(folder, { recursive: true }));

function read(content: string | Buffer, options: VmFileOptions = {}) {
  writeFileSync(path, content);
  return readVmFiles([path], options);
}

async function mistakesOf(reading: Promise<unknown>): Promise<string[]> {
  const error = await reading.catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(FileError);
  return (error as FileError).lines.map((line) => line.replaceAll(`${folder}/`, ''));
}

const text = 'name: a\nmemory: 2G\ndisks: [{path: /mnt/büro.img}]\n';
const vm = { name: 'a', memoryBytes: 2 ** 31, disks: [{ path: '/mnt/büro.img' }] };
const small = (name: string) => `{name: ${name}, memory: 96M, disks: [16M]}`;

describe('the bytes of a file', () => {
  const utf16 = (content: string) => Buffer.from(content, 'utf16le');

  it.each<[string, string | Buffer]>([
    ['a byte order mark', `\ufeff${text}`],
    ['CRLF', text.replaceAll('\n', '\r\n')],
    ['CR', text.replaceAll('\n', '\r')],
    ['UTF-16LE', utf16(`\ufeff${text.replaceAll('\n', '\r\n')}`)],
    ['UTF-16BE', utf16(`\ufeff${text}`).swap16()],
    ['Latin-1 in a comment', Buffer.concat([Buffer.from('# Büro\n', 'latin1'), Buffer.from(text)])],
  ])('may have %s', async (_, content) => {
    expect(await read(content)).toEqual([vm]);
  });

  it('are refused with their line if a value is Latin-1', async () => {
    const script = `${text}cloudInit:\n  userData: |\n    #!/bin/sh\n    echo ä\n`;
    expect(await mistakesOf(read(Buffer.from(script, 'latin1')))).toEqual([
      expect.stringMatching(/^vm.yaml:3: this line is not UTF-8/),
      expect.stringMatching(/^vm.yaml:7: this line is not UTF-8/),
    ]);
  });

  it('are refused if they are binary, too many, or endless', async () => {
    for (const content of [Buffer.alloc(512), utf16(text), utf16(text).swap16()]) {
      expect(await mistakesOf(read(content))).toEqual([
        'vm.yaml cannot be read: it is binary data, not a VM file in UTF-8, or in UTF-16 with a byte order mark.',
      ]);
    }
    truncateSync(path, 300 * 2 ** 20);
    expect(await mistakesOf(readVmFiles([path, '/dev/zero', folder]))).toEqual([
      'vm.yaml cannot be read: it has 300 MiB, and a VM file has at most 1 MiB.',
      '/dev/zero cannot be read: it is too large; a VM file has at most 1 MiB.',
      `${folder} cannot be read: it is a directory.`,
    ]);
  });
});

describe('several VMs', () => {
  it.each([
    ['documents', `---\n${small('a')}\n---\n${small('007')}\n---\n`],
    ['a list', `- &a ${small('a')}\n- {<<: *a, name: 007}`],
    ['a list under vms', `vms: [${small('a')}, ${small('007')}]`],
  ])('are %s', async (_, content) => {
    const rest = { memoryBytes: 96 * 2 ** 20, disks: [{ sizeBytes: 2 ** 24 }] };
    expect(await read(content)).toEqual(['a', '007'].map((name) => ({ name, ...rest })));
    await expect(read(content, { name: 'x' })).rejects.toThrow('only one VM, and there are 2');
  });

  it('share no name, MAC address or disk', async () => {
    const one = `${text}nics: [{bridge: br0, mac: "52:54:00:00:00:01"}]\n`;
    expect(await mistakesOf(read(`${one}---\n${one}`))).toEqual([
      'vm.yaml:6: name: duplicate VM name a; the first is at vm.yaml:1',
      'vm.yaml:8: disks[0].path: is already used by disk0 of VM a',
      'vm.yaml:9: nics[0]: The MAC address 52:54:00:00:00:01 is in use by nic0 of VM a',
    ]);
  });
});

it('takes the spellings of a scenario and of the command line, and says how it took a size', async () => {
  const notes: string[] = [];
  const content = `memory: 2GB
protected: no
policy: {failuresToTolerate: 0}
disks: [1.1GiB, {from: ~/a.img, required: off}]
`;
  expect(await read(content, { name: 'b', note: (note) => notes.push(note) })).toEqual([
    {
      name: 'b',
      memoryBytes: 2 ** 31,
      protected: false,
      policy: { failuresToTolerate: 0, stripes: 1 },
      disks: [
        { sizeBytes: 1127 * 2 ** 20 },
        { from: { file: `${homedir()}/a.img` }, required: false },
      ],
    },
  ]);
  expect(notes.join('\n')).toMatch(
    /:1: memory: 2GB is read as 2GiB.*\n.*:4: disks\[0\]: 1.1GiB is/,
  );
});

it('reports the mistakes of all kinds and all documents in one run, each once', async () => {
  const content = `name: a
memory: 2048
disks:
  - {sze: 1G}
  - {from: none.img}
  - {path: /a.vmdk, format: vmdk}
cpus: many
after: [a]
nics: [{vlan: 3}]
cloudInit:
  sshKeyFiles: [none.pub]
  ip: {nic0: {address: 192.0.2.300/24}}
---
name: [b
---
memoryBytes: 100663296
disks: [{path: relative.img}]
`;
  expect(await mistakesOf(read(content, { needsImages: true }))).toEqual(
    [
      /^vm.yaml:2: memory: .*found 2048: the unit is missing/,
      /^vm.yaml:4: disks\[0\].sze: unknown key, did you mean size\?/,
      /^vm.yaml:5: disks\[1\].from: there is no file none.img/,
      /^vm.yaml:6: disks\[2\].format: expected raw or qcow2/,
      /^vm.yaml:7: cpus: expected a whole number/,
      /^vm.yaml:8: after: a cannot start after itself/,
      /^vm.yaml:9: nics\[0\]: expected either a bridge or `user`/,
      /^vm.yaml:11: cloudInit.sshKeyFiles\[0\]: none.pub cannot be read/,
      /^vm.yaml:12: cloudInit.ip: expected ADDRESS\/PREFIX/,
      /^vm.yaml:15: invalid YAML/,
      /^vm.yaml:16: memoryBytes: unknown key, did you mean memory\?/,
      /^vm.yaml:16: name: is missing/,
      /^vm.yaml:17: disks\[0\].path: expected an absolute path/,
    ].map((pattern) => expect.stringMatching(pattern)),
  );
});

it('a disk names its storage, and an adopted image has no size', async () => {
  const withDisks = (disks: string) => read(`name: a\nmemory: 2G\ndisks: [${disks}]\n`);
  const disks = [
    { sizeBytes: 2 ** 30, storage: 'fast' },
    { image: 'old', storage: 'fast' },
  ];
  const both = '{size: 1G, storage: fast}, {image: old, storage: fast}';
  expect(await withDisks(both)).toEqual([{ ...vm, disks }]);
  expect(await mistakesOf(withDisks('{image: old, storage: fast, size: 1G}'))).toEqual([
    expect.stringMatching(/^vm.yaml:3: .*excludes `size` and `from`/),
  ]);
});

describe('one value in place of a list', () => {
  it.each([
    'disks: <16M>\nafter: <db>\ntags: <2027>\nbootOrder: <disk>\ncpuFlags: <+aes>',
    'disks: <{from: a.qcow2, size: 1G, backingFiles: <b.qcow2>, limits: {readBandwidth: 10M}}>',
    'disks: <16M>\npolicy: single\nstorageHosts: <h1>\naffinity: {hosts: <h2>, required: true}',
    'disks: <16M>\nnics: <{user: true, forwards: <{hostPort: 2222, guestPort: 22}>}>',
    'disks: <16M>\nnics: <{bridge: br0}>\ncloudInit: {ip: {nic0: {address: 192.0.2.5/24, dns: <192.0.2.1>}}}',
  ])('means the same: %j', async (keys) => {
    const file = `name: a\nmemory: 2G\n${keys}`;
    const listed = await read(file.replaceAll('<', '[').replaceAll('>', ']'));
    expect(await read(file.replace(/[<>]/g, ''))).toEqual(listed);
  });

  it('is checked like an entry, and is not several values', async () => {
    expect(await mistakesOf(read('name: a\nmemory: 2G\ndisks: big\nafter: db, dns'))).toEqual([
      expect.stringMatching(/^vm.yaml:3: disks: .*"big"/),
      expect.stringMatching(/^vm.yaml:4: after: .*put the entries in \[ \]/),
    ]);
  });
});
