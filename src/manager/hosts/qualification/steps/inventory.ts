// Numbers the hosts and their devices, and asks each host for its models and versions.

import { hostsText } from '../../../../model/qualification/figures.ts';
import type { HostInfo } from '../../../replies.ts';
import type { Description } from '../messages.ts';
import { type Member, numbersOf, type Run } from '../run.ts';

/** A daemon that has just started is still opening its devices. */
const openingMs = 5000;

export async function takeInventory(run: Run): Promise<void> {
  await run.until(openingMs, () =>
    run.context.storage
      .hosts()
      .every(
        ({ reachable, devices }) => !reachable || devices.every(({ problem }) => problem === null),
      ),
  );
  // h10 comes after h9.
  const keyOf = ({ name }: HostInfo): string => name.replace(/\d+/g, (it) => it.padStart(20, '0'));
  const hosts = run.context.hosts().toSorted((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1));
  const errors: unknown[] = [];
  const described = await Promise.all(
    hosts.map((host) =>
      run.ask(host, 'qualify.describe', null).catch((error: unknown) => {
        errors.push(error);
        return null;
      }),
    ),
  );
  run.assertWanted();
  for (const [index, host] of hosts.entries()) {
    const member = memberOf(run, host, index + 1, described[index] ?? null);
    run.members.push(member);
    run.facts.hosts.push(member.row);
    run.facts.devices.push(...member.devices.map(({ row }) => row));
  }
  const silent = numbersOf(run.members.filter(({ isSilent }) => isSilent));
  if (silent.length === 0) return;
  const next = 'See `holdfast cluster status`. Run the qualification again when all hosts are up.';
  const text = `${hostsText(silent)} did not answer, and could not be tested`;
  run.find({ code: 'host-silent', hosts: silent, text, next }, ...errors);
}

function memberOf(run: Run, info: HostInfo, host: number, told: Description | null): Member {
  const { hardware, installed, drives } = told ?? {};
  return {
    name: info.name,
    number: host,
    site: info.site,
    isSilent: told === null,
    row: {
      host,
      witness: run.context.isWitness(info.name),
      machine: hardware?.machine ?? null,
      firmware: hardware?.firmware ?? null,
      processor: hardware?.processor ?? null,
      cpus: hardware?.cpus ?? null,
      memoryBytes: hardware?.memoryBytes ?? null,
      cards: [...(hardware?.cards ?? [])],
      os: installed?.os ?? null,
      kernel: installed?.kernel ?? null,
      qemu: installed?.qemu ?? null,
      holdfast: info.version,
      compressedBytesPerSecond: null,
    },
    devices: info.devices.map((view, index) => ({
      view,
      row: {
        host,
        device: index + 1,
        class: view.class,
        totalBytes: view.totalBytes,
        drives: [...(drives?.[view.name] ?? [])],
        ...{ speed: null, cuts: 0, lostWrites: 0, accepted: false },
      },
    })),
  };
}
