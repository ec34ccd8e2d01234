import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { runDirInUse } from '../../../src/daemon/run-dir.ts';
import { vmId } from '../../../src/model/ids.ts';
import { smallFile } from '../../../src/platform/disk/durable-file.ts';
import { qmpChardev } from '../../../src/qemu/command-line.ts';
import { runFiles } from '../../../src/qemu/run-files.ts';
import { cleanUp, quietLog, temporaryFolder } from './fixture.ts';

it('is the former one while guests run there, also where the daemon before did not note it', async () => {
  const folder = await temporaryFolder();
  const [former, wanted] = [join(folder, 'run'), join(folder, 'other')];
  const kept = smallFile(join(folder, 'run-dir'));
  const script = 'echo started; read line';
  const mark = qmpChardev(runFiles(former, vmId('web')));
  const guest = spawn('sh', ['-c', script, 'guest', mark], { detached: true });
  const end = () => process.kill(-(guest.pid as number), 'SIGKILL');
  cleanUp(() => guest.exitCode ?? guest.signalCode ?? end());
  await once(guest.stdout, 'data'); // `spawn` returns before the kernel shows the arguments
  expect(await runDirInUse(wanted, kept, former, quietLog())).toBe(former);
  const ended = once(guest, 'exit');
  end();
  await ended;
  expect(await runDirInUse(wanted, kept, former, quietLog())).toBe(wanted);
  expect(await kept.read()).toBe(wanted);
});
