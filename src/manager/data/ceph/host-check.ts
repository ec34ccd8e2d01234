// Tries a storage definition from every host that runs VMs, before it is stored. A key that may not blocklist would
// otherwise be noticed at the first failover.

import { asHoldfastError, HoldfastError } from '../../../model/errors.ts';
import { advise, option } from '../../../model/facts/action.ts';
import type { HostId } from '../../../model/ids.ts';
import {
  accessOf,
  capabilitiesText,
  placeText,
  type StorageDefinition,
} from '../../../model/storage/storage.ts';
import { type TypedPeer, typedPeer } from '../../../peer/typed-peer.ts';
import type { StorageCheck } from '../../../ports/disk-provider.ts';
import type { HostContext } from '../../context/host.ts';
import type { CheckResult, StorageMessages } from './messages.ts';

const checkTimeoutMs = 90_000;

export interface HostResult extends CheckResult {
  readonly host: HostId;
}

export class HostCheck {
  readonly #context: HostContext;
  readonly #peers: readonly TypedPeer<StorageMessages>[];

  constructor(context: HostContext) {
    this.#context = context;
    this.#peers = context.peers.map((it) => typedPeer<StorageMessages>(it));
    for (const peer of this.#peers) {
      peer.serve('storages.check', ({ name, definition }) => this.#checkHere(name, definition));
    }
  }

  /** Never rejects. */
  run(
    name: string,
    definition: StorageDefinition,
    hosts: readonly HostId[],
  ): Promise<HostResult[]> {
    return Promise.all(
      hosts.map(async (host) => ({ host, ...(await this.#checkOn(host, name, definition)) })),
    );
  }

  async #checkOn(host: HostId, name: string, definition: StorageDefinition): Promise<CheckResult> {
    if (host === this.#context.peer.self) return this.#checkHere(name, definition);
    const peer = this.#peers.find((one) => one.isConnected(host));
    if (peer === undefined) return { fsid: null, problem: 'the host is unreachable' };
    return peer
      .ask(host, 'storages.check', { name, definition }, checkTimeoutMs)
      .catch(() => ({ fsid: null, problem: 'the host did not answer' }));
  }

  async #checkHere(name: string, definition: StorageDefinition): Promise<CheckResult> {
    const { ceph, guests } = this.#context;
    const problems = guests.capabilities().hasRbdDriver
      ? []
      : ['QEMU has no rbd driver (install the package qemu-block-extra)'];
    let fsid: string | null = null;
    let isDenied = false;
    const provider = ceph?.connect(accessOf(name, definition));
    try {
      if (provider === undefined) throw new Error('the host has no Ceph client');
      const found = await provider.check();
      fsid = found.fsid;
      isDenied = found.denied.length > 0;
      if (isDenied) problems.unshift(deniedText(definition, found.denied));
      if (fsid !== (definition.fsid ?? fsid)) {
        problems.unshift(`the monitors belong to Ceph cluster ${fsid}, not ${definition.fsid}`);
      }
    } catch (error) {
      problems.unshift(asHoldfastError(error).message.replaceAll(definition.key, '[redacted]'));
    } finally {
      await provider?.close();
    }
    return { fsid, isDenied, problem: problems.length === 0 ? null : problems.join(', and ') };
  }
}

function deniedText({ user, ...place }: StorageDefinition, denied: StorageCheck['denied']): string {
  const actions = {
    read: `read ${placeText(place)}`,
    write: `write to ${placeText(place)}`,
    blocklist: 'blocklist clients, which a failover needs',
  };
  return `client.${user} may not ${denied.map((one) => actions[one]).join(' or ')}`;
}

/** librbd marks a pool in its default namespace before the first image, which a key for another namespace may not do. */
function deniedHint({ user, ...place }: StorageDefinition): string {
  const grant = `Grant the capabilities: \`ceph auth caps client.${user} ${capabilitiesText(place)}\`.`;
  return place.namespace === undefined
    ? `${grant} If the key is meant for one namespace, add the storage with that namespace instead.`
    : `${grant} If the key has them, run \`rbd pool init\` on the pool, and on its data pool.`;
}

/** Returns the id of the Ceph cluster, or throws `storage-refused`. `outcome`: `Storage fast was not added`. */
export function agreedFsid(
  results: readonly HostResult[],
  definition: StorageDefinition,
  { outcome, force }: { readonly outcome: string; readonly force: boolean },
): string {
  const passed = results.filter(({ problem }) => problem === null);
  const [fsid, other] = new Set(passed.map((result) => result.fsid));
  if (other !== undefined) {
    const found = passed.map((result) => `${result.host} reaches ${result.fsid}`).join(', ');
    throw new HoldfastError('storage-refused', `${outcome}: the Ceph clusters differ; ${found}`);
  }
  if (fsid != null && (force || passed.length === results.length)) return fsid;
  const hostsByProblem = new Map<string, HostId[]>();
  for (const { host, problem } of results) {
    if (problem !== null) hostsByProblem.getOrInsert(problem, []).push(host);
  }
  const lines = [...hostsByProblem].map(([problem, hosts]) => `On ${hosts.join(', ')}: ${problem}`);
  const hint = results.some(({ isDenied }) => isDenied)
    ? deniedHint(definition)
    : passed.length > 0
      ? advise`Fix these hosts, or add ${option('force', '--force')}: no VM with a disk on this storage runs where the check fails.`
      : '';
  throw new HoldfastError('storage-refused', `${[outcome, ...lines].join('. ')}.`, { hint });
}
