// How long an empty `tofu plan` takes over 20 VMs and over 200. Three real daemons on loopback, reached over HTTPS. The
// VMs are off, and OpenTofu creates them.
//
//   make bench-terraform ARGS="[--vms 20,200] [--repetitions 3]"

import { execFile } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { parseArgs, promisify } from 'node:util';
import { providerAddress } from '../src/terraform/install.ts';
import { startDaemons, withoutQemu } from './harness/daemons.ts';
import { endAll, makeFolder, waitFor } from './harness/processes.ts';
import { median } from './harness/statistics.ts';

const { values } = parseArgs({
  options: {
    vms: { type: 'string', default: '20,200' },
    repetitions: { type: 'string', default: '3' },
  },
});
const at = makeFolder();
const { client } = await startDaemons(at(), '127.0.79', withoutQemu);
const user = { name: 'bench', role: 'operator', password: 'a long enough password' } as const;
await client.call('POST /v1/users', { body: user });
const { token } = await client.call('POST /v1/tokens', { body: { name: 'tofu', user: user.name } });
await client.call('PUT /v1/cluster/remote-access', { body: { enabled: true } });
const url = async () => (await client.call('GET /v1/cluster/remote-access')).url;
await waitFor('HTTPS is served', async () => (await url()) !== null);

const cwd = join(at(), 'work');
const path = [resolve('bin'), resolve('build/tofu/bin'), dirname(process.execPath), '/usr/bin'];
const env = { PATH: path.join(':'), HOME: cwd, HOLDFAST_TOKEN: token, CHECKPOINT_DISABLE: '1' };
const run = (program: string, ...args: string[]) =>
  promisify(execFile)(program, args, { cwd, env, maxBuffer: 2 ** 26 });
mkdirSync(cwd);
writeFileSync(
  join(cwd, 'main.tf'),
  `terraform {
    required_providers {
      holdfast = { source = "${providerAddress}" }
    }
  }
  provider "holdfast" {
    endpoints      = ["${await url()}"]
    ca_certificate = file("../h1/ca.crt")
  }
  variable "vms" { type = number }
  resource "holdfast_vm" "all" {
    count        = var.vms
    name         = "vm-\${count.index}"
    memory_bytes = ${2 ** 26}
    power        = "off"
    disk {
      label      = "boot"
      size_bytes = ${2 ** 20}
    }
  }\n`,
);
await run('holdfast', 'terraform', 'install');
await run('tofu', 'init');

async function secondsOf(...args: string[]): Promise<number> {
  const begunMs = performance.now();
  await run('tofu', ...args);
  return (performance.now() - begunMs) / 1000;
}

const medians: number[] = [];
for (const count of values.vms.split(',')) {
  const applySeconds = await secondsOf('apply', '-auto-approve', `-var=vms=${count}`);
  const plans: number[] = [];
  while (plans.length < Number(values.repetitions)) {
    plans.push(await secondsOf('plan', '-detailed-exitcode', `-var=vms=${count}`));
  }
  medians.push(median(plans));
  console.log(
    `${count} VMs: plan ${median(plans).toFixed(2)} s, at most ${Math.max(...plans).toFixed(2)} s; ` +
      `creating the new ones ${applySeconds.toFixed(1)} s`,
  );
}
const ratio = (medians.at(-1) ?? 0) / (medians[0] ?? 1);
console.log(
  `the last plan takes ${ratio.toFixed(1)} times as long as the first (goal for 20 and 200: 15)`,
);
await endAll();
