// How long `vm create --disk from=` takes beside `qemu-img convert -n` into `disk serve`, and whether its memory grows
// with the image. Three real daemons on loopback; the two ways take turns. The part `upload` compares the web UI with
// that command, and times `disk export`. The part `library` creates the VM from a library image.
// The part `ova` compares `vm export --ova` with `qemu-img convert` from a local file to a stream-optimized VMDK.
//
//   make bench-import ARGS="[convert] [library] [upload] [ova] [--sizes 477,1024] [--repetitions 3]"        (MiB of data in a qcow2 image)

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { appendFileSync, existsSync, rmSync } from 'node:fs';
import { parseArgs } from 'node:util';
import type { Page } from 'playwright-core';
import { run } from '../src/lab/program.ts';
import { launchBrowser } from '../test/e2e/support/browser.ts';
import { startDaemons, withoutQemu } from './harness/daemons.ts';
import {
  childrenOf,
  end,
  endAll,
  makeFolder,
  memoryMiB,
  type Process,
  start,
  waitFor,
} from './harness/processes.ts';
import { runParts } from './harness/report.ts';
import { median, spread, sum } from './harness/statistics.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    sizes: { type: 'string', default: '477,1024' },
    repetitions: { type: 'string', default: '3' },
  },
});
const at = makeFolder();
const { command, holdfast, removeVm, processes } = await startDaemons(
  at(),
  '127.0.77',
  withoutQemu,
);
const create = (disk: string) => ['vm', 'create', 'vm', '--memory', '96MiB', '--disk', disk];

type Figure = 'ms' | 'ratio' | 'command' | 'daemon';

async function makeImage(mebibytes: number) {
  const block = randomBytes(2 ** 20);
  for (let done = 0; done < mebibytes; done += 1) appendFileSync(at('image.raw'), block);
  await run(['qemu-img', 'convert', '-O', 'qcow2', at('image.raw'), at('image.qcow2')]);
  rmSync(at('image.raw'));
  await run(['sync']);
}

/** Resident memory of a process and its children, in MiB. */
const residentMiB = (parent: Process): number =>
  memoryMiB(parent, 'VmRSS') + sum(childrenOf(parent).map((pid) => residentMiB({ pid })));

/** The whole command, until the VM exists. */
async function measureImport(from = at('image.qcow2')) {
  const begunMs = performance.now();
  const child = start([...command, ...create(`from=${from}`)], at('import.log'));
  const peak = { command: 0, daemon: 0 };
  const sampler = setInterval(() => {
    peak.command = Math.max(peak.command, residentMiB(child));
    peak.daemon = Math.max(peak.daemon, residentMiB(processes[0] as Process));
  }, 50);
  const [status] = await once(child, 'exit').finally(() => clearInterval(sampler));
  if (status !== 0) child.exited.throwIfAborted();
  return { ms: performance.now() - begunMs, ...peak };
}

/** Only the copy, with a final flush: the VM is created and served beforehand. */
async function measureConvert(mebibytes: number) {
  await holdfast(...create(`${mebibytes}MiB`));
  const socket = at('disk.sock');
  const args = [...command, 'disk', 'serve', 'vm/disk0', '--socket', socket];
  const server = start(args, at('serve.log'));
  await waitFor('the disk is served', () => existsSync(socket), server);
  const begunMs = performance.now();
  const target = `nbd+unix:///?socket=${socket}`;
  await run(['qemu-img', 'convert', '-n', '-t', 'writeback', at('image.qcow2'), target]);
  const ms = performance.now() - begunMs;
  await end(server);
  return ms;
}

async function cleanUp() {
  await removeVm('vm');
  await run(['sync']);
}

async function compareConvert(mebibytes: number, image?: string) {
  const runs: Record<Figure, number>[] = [];
  while (runs.length < Number(values.repetitions)) {
    const imported = await measureImport(image);
    await cleanUp();
    runs.push({ ...imported, ratio: imported.ms / (await measureConvert(mebibytes)) });
    await cleanUp();
  }
  const all = (key: Figure) => runs.map((one) => one[key]);
  console.log(
    `${mebibytes} MiB from ${image ? 'the library' : 'a file'}: ${(median(all('ms')) / 1000).toFixed(1)} s, ` +
      `${spread(all('ratio'))} times qemu-img (goal: ${image ? 1 : 2}); ` +
      `peak memory: command ${Math.max(...all('command')).toFixed(0)} MiB, daemon ${Math.max(...all('daemon')).toFixed(0)} MiB`,
  );
}

async function compareLibrary(mebibytes: number) {
  await holdfast('image', 'add', 'base', '--from', at('image.qcow2'));
  await run(['sync']);
  await compareConvert(mebibytes, 'image:base');
  await holdfast('image', 'remove', 'base');
}

/** From the click until the page shows the VM. */
async function measureUpload(page: Page) {
  await page.goto(new URL('/vms', page.url()).href);
  await page.getByRole('button', { name: 'Create VM' }).first().click();
  await page.getByLabel('Name', { exact: true }).fill('vm');
  await page.getByLabel('Memory (MiB)').fill('96');
  await page.getByLabel('Image', { exact: true }).setInputFiles(at('image.qcow2'));
  await page.getByText(/^qcow2, /).waitFor();
  await page.getByLabel('Start after creation').uncheck();
  const begunMs = performance.now();
  await page.locator('dialog [type=submit]').click();
  await page.waitForURL('**/vms/*', { timeout: 600_000 });
  return performance.now() - begunMs;
}

/** Also checks that the disk has the image's content. */
async function measureExport() {
  const begunMs = performance.now();
  await holdfast('disk', 'export', 'vm/disk0', at('export.qcow2'));
  const ms = performance.now() - begunMs;
  await run(['qemu-img', 'compare', at('image.qcow2'), at('export.qcow2')]);
  rmSync(at('export.qcow2'));
  return ms;
}

async function compareUpload(mebibytes: number) {
  const browser = await launchBrowser();
  try {
    const page = await browser.newPage();
    await page.goto((await holdfast('ui', '--enable')).trim());
    await page.getByRole('link', { name: 'VMs', exact: true }).first().waitFor();
    const runs: Record<'seconds' | 'upload' | 'export', number>[] = [];
    while (runs.length < Number(values.repetitions)) {
      const { ms } = await measureImport();
      await cleanUp();
      const upload = (await measureUpload(page)) / ms;
      runs.push({ seconds: ms / 1000, upload, export: (await measureExport()) / ms });
      await cleanUp();
    }
    const all = (key: keyof (typeof runs)[number]) => spread(runs.map((one) => one[key]));
    console.log(
      `${mebibytes} MiB: the command takes ${all('seconds')} s, the web UI ${all('upload')} times that (goal: 1.5), and an export ${all('export')} times`,
    );
  } finally {
    await browser.close();
  }
}

async function compareOva(mebibytes: number) {
  // Each grain compresses to about half.
  for (let done = 0; done < mebibytes; done += 1)
    appendFileSync(at('text.raw'), randomBytes(2 ** 19).toString('hex'));
  await holdfast(...create(`from=${at('text.raw')}`));
  const options = ['-O', 'vmdk', '-o', 'subformat=streamOptimized', '-t', 'writeback'];
  async function rateOf(file: string, write: () => Promise<unknown>): Promise<number> {
    const begunMs = performance.now();
    await write();
    const seconds = (performance.now() - begunMs) / 1000;
    rmSync(at(file));
    return mebibytes / seconds;
  }
  const runs: Record<'own' | 'qemu' | 'ratio', number>[] = [];
  while (runs.length < Number(values.repetitions)) {
    const own = await rateOf('vm.ova', () => holdfast('vm', 'export', 'vm', '--ova', at('vm.ova')));
    const qemu = await rateOf('vm.vmdk', () =>
      run(['qemu-img', 'convert', ...options, at('text.raw'), at('vm.vmdk')]),
    );
    runs.push({ own, qemu, ratio: own / qemu });
  }
  rmSync(at('text.raw'));
  await cleanUp();
  const all = (key: keyof (typeof runs)[number]) => spread(runs.map((one) => one[key]));
  console.log(
    `${mebibytes} MiB: an OVA ${all('own')} MiB/s, qemu-img ${all('qemu')} MiB/s, ratio ${all('ratio')} (goal: 0.8)`,
  );
}

for (const mebibytes of values.sizes.split(',').map(Number)) {
  await makeImage(mebibytes);
  const parts = {
    convert: () => compareConvert(mebibytes),
    library: () => compareLibrary(mebibytes),
    upload: () => compareUpload(mebibytes),
    ova: () => compareOva(mebibytes),
  };
  await runParts(parts, positionals, ['convert', 'library']);
}
await endAll();
