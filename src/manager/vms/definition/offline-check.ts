// Runs those checks of VM creation that need no cluster, so that a client can find the mistakes of several requests
// before it sends the first.

import { HoldfastError } from '../../../model/errors.ts';
import { vmId } from '../../../model/ids.ts';
import { defaultPolicy } from '../../../model/policy.ts';
import type { Nic } from '../../../model/vm/nic.ts';
import { changedNics } from '../../network/cards/nics.ts';
import type { VmRequest } from '../../requests.ts';
import { type Owner } from '../../services/identity/identity.ts';
import { type DeviceLayout, requestedLayout, withDiskLayout } from './layout.ts';
import { assertBootOrder } from './parts/boot.ts';
import { assertCloudInit } from './parts/cloud-init.ts';
import { assertStartOrder } from './parts/rules.ts';
import { toDisk, toSpec } from './spec.ts';

export interface RequestProblem {
  /** From the request's root to the key. */
  readonly path: readonly (string | number)[];
  readonly message: string;
}

const anyPolicy = { resolve: async () => defaultPolicy };

type Path = RequestProblem['path'];

/** Checks requests one after the other, and each against those before it. */
export class OfflineCheck {
  readonly #macOwners = new Map<string, Owner>();
  readonly #pathUsers = new Map<string, string>();

  /** `mayExist`: only a host knows whether the VM has its user data already, and so may keep it. */
  async problemsOf(
    request: Omit<VmRequest, 'hosts' | 'objectHosts'>,
    mayExist = false,
  ): Promise<readonly RequestProblem[]> {
    const problems: RequestProblem[] = [];
    /** A refusal has the path of its key; `path` overrides that. */
    const attempt = async (path: Path | null, check: () => unknown): Promise<void> => {
      try {
        await check();
      } catch (error) {
        if (!(error instanceof HoldfastError)) throw error;
        const field = error.details?.kind === 'invalid-field' ? error.details : null;
        const message = field?.problem ?? error.message;
        problems.push({ path: path ?? field?.path.map(asStep) ?? [], message });
      }
    };
    const { name, boot = 'disk', cloudInit = {}, disks } = request;
    const requested = request.nics ?? [];
    let layout: DeviceLayout | undefined;
    await attempt(null, () => (layout = requestedLayout(request)));
    // Only names and labels matter here.
    const nics = requested.map(
      (nic, at) => ({ ...nic, name: layout?.nics[at] ?? `nic${at}` }) as Nic,
    );
    for (const [index, disk] of disks.entries()) {
      await attempt(null, () => toDisk(disk, index, defaultPolicy, anyPolicy));
    }
    // The whole definition would be refused for the same disk again.
    if (problems.length === 0) {
      await attempt(null, async () => {
        const spec = await toSpec({ ...request, name: 'any' }, anyPolicy); // the schema checks names
        assertBootOrder({ ...withDiskLayout(spec, layout), boot, nics });
      });
    }
    await attempt(null, () => assertStartOrder(request));
    for (const [index, nic] of requested.entries()) {
      await attempt(['nics', index], () => {
        // Only a host knows the bridge of a private network.
        const unknown = {
          ...(nic.privateNetwork && { bridge: 'any' }),
          ...(nic.filter === 'ip' && { addresses: [] }),
        };
        const [card] = changedNics(
          vmId(name),
          [],
          { addNics: [{ ...unknown, ...nic }] },
          this.#macOwners,
        );
        if (card === undefined || nic.mac === undefined) return;
        this.#macOwners.set(card.mac, { text: `nic${index} of VM ${name}`, subjects: [] });
      });
    }
    for (const [key, value] of Object.entries(cloudInit)) {
      if (key === 'userData' && mayExist) continue;
      await attempt(['cloudInit', key], () =>
        assertCloudInit({ [key]: value }, { nics, ...(request.os && { os: request.os }) }),
      );
    }
    for (const [index, { path }] of disks.entries()) {
      if (path === undefined) continue;
      const user = this.#pathUsers.get(path);
      if (user === undefined) this.#pathUsers.set(path, `disk${index} of VM ${name}`);
      else problems.push({ path: ['disks', index, 'path'], message: `is already used by ${user}` });
    }
    return problems;
  }
}

const asStep = (step: string) => (/^\d+$/.test(step) ? Number(step) : step);
