// The guard's TPM and UEFI variables, with the real swtpm. nbdkit serves the object from a file, and a small program
// takes QEMU's place.

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { inspectEfivars, inspectTpmState } from '../../../src/cli/images/firmware-state.ts';
import {
  bootMs,
  compileGuard,
  groupOf,
  RawClient,
  run,
  stateOf,
  tempFolder,
  until,
} from './support.ts';

const MiB = 2 ** 20;
const template = '/usr/share/OVMF/OVMF_VARS_4M.fd';
const guardPath = compileGuard();
let clientPath = '';
beforeAll(() => {
  clientPath = join(tempFolder(), 'client');
  execFileSync('gcc', ['-o', clientPath, new URL('tpm-client.c', import.meta.url).pathname]);
});

const hex = (text: string) => Buffer.from(text.replaceAll(' ', ''), 'hex');
const startup = hex('8001 0000000c 00000144 0000');
const defineIndex = (index: number) =>
  hex(
    `8002 0000002d 0000012a 40000001 00000009 40000009 0000 00 0000 0000 000e 0150000${index} 000b 00060006 0000 0008`,
  );
const readIndex = (index: number) => hex(`8001 0000000e 00000169 0150000${index}`);

/** A guard on an object with this content. */
async function guarded(content: Buffer, options: (folder: string) => string[], program?: string) {
  const folder = tempFolder();
  const [object, nbd, log] = ['object', 'nbd', 'log'].map((name) => join(folder, name));
  writeFileSync(object, content);
  const serve = () => run('nbdkit', ['-f', '-U', nbd, 'file', object]);
  const server = serve();
  const guard = run(guardPath, [
    ...['--socket', join(folder, 'guard'), '--vm', 'id', '--name', 'vm', '--epoch', '1'],
    ...['--deadline-ms', String(bootMs() + 600_000), '--log', log, ...options(folder)],
    ...['--', program ?? clientPath, join(folder, 'commands')],
  ]);
  const pid = Number(/\d+/.exec(String(await once(guard.stdout, 'data')))[0]);
  const client = new RawClient(join(folder, 'guard'));
  const exited = () => until(async () => (await client.ask('status')).includes('state=exited'));
  return { folder, object, nbd, log, serve, server, pid, client, exited };
}

function withTpm(content = Buffer.alloc(0)) {
  const options = (at) => ['--tpm', join(at, 'nbd'), '--tpm-directory', join(at, 'tpm')];
  return guarded(Buffer.concat([content], 4 * MiB), options);
}

async function startedTpm(content?: Buffer) {
  const guest = await withTpm(content);
  const path = join(guest.folder, 'commands');
  const socket = await until(async () => {
    const one = connect(path);
    return once(one, 'connect').then(
      () => one,
      () => null,
    );
  });
  socket.on('error', () => {});
  /** Resolves with the response code. */
  const send = async (command: Buffer) => {
    socket.write(command);
    return (await once(socket, 'data'))[0].readUInt32BE(6);
  };
  expect(await send(startup)).toBe(0);
  return { ...guest, send, has: async (index) => (await send(readIndex(index))) === 0 };
}

test('a response waits until the object has the state, and a torn write leaves the state before it', async () => {
  const tpm = await startedTpm();
  expect(await tpm.send(defineIndex(1))).toBe(0);
  const before = readFileSync(tpm.object);
  const local = () => readFileSync(join(tpm.folder, 'tpm/tpm2-00.permall'));
  const localBefore = local();

  tpm.server.kill('SIGKILL');
  await once(tpm.server, 'exit');
  rmSync(tpm.nbd);
  const answered = tpm.send(defineIndex(2)).then((code) => [code, readFileSync(tpm.object)]);
  await until(() => !local().equals(localBefore));
  tpm.serve();
  const [code, after] = await answered;
  expect(code).toBe(0);

  const next = await startedTpm(after);
  expect([await next.has(1), await next.has(2)]).toEqual([true, true]);

  const torn = Buffer.from(after);
  const slot = before.subarray(0, MiB).equals(after.subarray(0, MiB)) ? 2 * MiB : 0;
  torn.fill(0, slot + 512, slot + 4096);
  const afterTear = await startedTpm(torn);
  expect([await afterTear.has(1), await afterTear.has(2)]).toEqual([true, false]);
});

test("state in swtpm's own formats is taken over, and unknown content is never replaced", async () => {
  const source = await startedTpm();
  await source.send(defineIndex(3));
  const directory = join(source.folder, 'tpm');
  const { path } = await inspectTpmState(directory);
  const imported = await startedTpm(readFileSync(path));
  expect(await imported.has(3)).toBe(true);

  // Proxmox keeps the state in one file.
  const single = join(source.folder, 'single');
  writeFileSync(single, Buffer.alloc(4 * MiB));
  const socket = join(source.folder, 'swtpm');
  run('swtpm', [
    ...['socket', '--tpm2', '--tpmstate', `backend-uri=file://${single}`],
    ...['--server', `type=unixio,path=${socket}`, '--flags', 'not-need-init,startup-clear'],
  ]);
  // The socket's file exists before swtpm listens on it.
  const direct = await until(() => {
    const attempt = connect(socket);
    return once(attempt, 'connect').then(
      () => attempt,
      () => null,
    );
  });
  direct.write(defineIndex(4));
  await once(direct, 'data');
  direct.destroy();
  await inspectTpmState(single);
  expect(await (await startedTpm(readFileSync(single))).has(4)).toBe(true);

  await expect(inspectTpmState(template)).rejects.toThrow('does not hold the state of a TPM');
  const damaged = await withTpm(Buffer.from('something else'));
  await damaged.exited();
  expect(readFileSync(damaged.log, 'utf8')).toContain('tpm: cannot use the content of the object');
  const kept = readFileSync(damaged.object);
  const expected = Buffer.alloc(kept.length);
  expected.write('something else');
  expect(kept.equals(expected)).toBe(true);
});

test('the TPM is paused with its guest, and the guest dies with its TPM', async () => {
  const { pid, client, send, exited, log } = await startedTpm();
  const group = groupOf(pid);
  expect(group).toHaveLength(4);
  await client.ask('pause');
  await until(() => group.every((one) => stateOf(one) === 'T'));
  await client.ask(`resume ${bootMs() + 600_000}`);
  expect(await send(hex('8001 ffffffff 00000144 0000'))).toBe(0x142);
  expect(await send(defineIndex(1))).toBe(0);

  const swtpm = group.find((one) => readFileSync(`/proc/${one}/comm`, 'utf8') === 'swtpm\n');
  process.kill(swtpm, 'SIGTERM');
  await exited();
  expect(groupOf(pid)).toEqual([]);
  expect(readFileSync(log, 'utf8')).toContain('tpm: swtpm or its relay has exited');
});

test('only blank variables are filled from the template', async () => {
  const options = (at) => ['--efivars', join(at, 'nbd'), '--efivars-template', template];
  const wanted = readFileSync(template);
  const interrupted = Buffer.alloc(wanted.length, 1).fill(0, 0, 4096);
  const filled = await guarded(interrupted, options, 'true');
  expect(readFileSync(filled.object).equals(wanted)).toBe(true);
  const used = Buffer.from(wanted).fill(1, 8192, 9000);
  expect(readFileSync((await guarded(used, options, 'true')).object).equals(used)).toBe(true);

  // A volume of Proxmox is larger than the variables.
  writeFileSync(filled.object, Buffer.concat([used], 4 * MiB));
  expect(await inspectEfivars(filled.object)).toMatchObject({ sizeBytes: 540_672, isCut: true });
  await expect(inspectEfivars(guardPath)).rejects.toThrow('does not hold the UEFI variables');
});
