// Users' requests for the cluster address. See docs/internals/protocols/cluster-address.md.

import { formatAddress } from '../../../model/address.ts';
import { addressRecordName, readClusterAddress } from '../../../model/cluster-address.ts';
import { badField, HoldfastError, isError } from '../../../model/errors.ts';
import { vmSubject } from '../../../model/facts/subject.ts';
import { isWithin } from '../../../model/network/address-range.ts';
import { reportSetting } from '../../../model/settings/recorded-values.ts';
import { isBridged } from '../../../model/vm/nic.ts';
import { AnyNetwork } from '../../../peer/any-network.ts';
import type { AddressCertificate } from '../../../ports/floating-address.ts';
import type { ClusterAddressReply } from '../../../schema/cluster/address.ts';
import type { HostContext } from '../../context/host.ts';
import { AddressHolder } from './holder.ts';
import { type AddressMessages, askTimeoutMs, survey } from './messages.ts';
import {
  addressRecord,
  changedMeanwhile,
  claimedRecords,
  createRecord,
  wantedAddress,
} from './record.ts';

export class ClusterAddress {
  readonly holder: AddressHolder;
  readonly #context: HostContext;
  readonly #network: AnyNetwork<AddressMessages>;

  constructor(context: HostContext) {
    const { self, storage, floatingAddress } = context;
    this.#context = context;
    this.holder = new AddressHolder(context);
    this.#network = new AnyNetwork(context.peers);
    this.#network.serve('address.report', ({ address }) => ({
      ...this.holder.fitness(address),
      host: self,
      isHolder: this.holder.heldIp === readClusterAddress(address).ip,
      records: storage.vmsNamed(addressRecordName).map(({ vm }) => vm),
      claims: claimedRecords(context),
    }));
    this.#network.serve('address.probe', (place) => floatingAddress?.probe(place) ?? null);
    this.#network.serve('address.certify', ({ ip }) => floatingAddress?.certify?.(ip) ?? null);
  }

  /** Null without an address, and while remote access is off. */
  url(): string | null {
    const address = wantedAddress(this.#context);
    const port = this.#context.settings.get('remoteAccess')?.port;
    if (address === null || port === undefined) return null;
    return `https://${formatAddress({ host: readClusterAddress(address).ip, port })}`;
  }

  async show(): Promise<ClusterAddressReply> {
    const address = wantedAddress(this.#context);
    if (address === null) return { address, url: null, holder: null, hosts: [] };
    const reports = await survey(this.#context, address);
    const hosts = [...this.#context.members()].sort().map((name) => {
      const report = reports.find(({ host }) => host === name);
      const { device, problem } = report ?? { device: null, problem: 'it does not answer' };
      return { name, interface: device, problem };
    });
    const holder = reports.find(({ isHolder }) => isHolder)?.host ?? null;
    return { address, url: this.url(), holder, hosts };
  }

  /** Does not wait for a holder: the request may have come through the former address. */
  async set(text: string): Promise<ClusterAddressReply> {
    const { storage } = this.#context;
    const { ip, text: address } = readClusterAddress(text);
    await storage.caughtUp();
    this.#assertNoCardHas(ip);
    await this.#assertUsable(address, ip);
    await this.#provideCertificate(ip);
    const record = addressRecord(this.#context);
    await (record === undefined
      ? createRecord(this.#context, address)
      : storage.changeSpec(record.vm, (spec) => ({ ...spec, clusterAddress: address }))
    ).catch(asAddressError);
    if (wantedAddress(this.#context) !== address) throw changedMeanwhile();
    this.#report(record?.spec.clusterAddress, address);
    await this.#dropCertificates(ip);
    return this.show();
  }

  async remove(): Promise<ClusterAddressReply> {
    const { storage } = this.#context;
    await storage.caughtUp();
    const record = addressRecord(this.#context);
    if (record?.spec.clusterAddress) {
      // Only `removeVm` can abandon a record whose voters were removed from the cluster.
      await (record.accessible.accessible
        ? storage.changeSpec(record.vm, (spec) => ({ ...spec, clusterAddress: null }))
        : storage.removeVm(record.vm)
      ).catch(asAddressError);
      this.#report(record.spec.clusterAddress, null);
    }
    await this.#dropCertificates(null);
    return this.show();
  }

  #report(from: string | null | undefined, to: string | null): void {
    const [before = null, after = null] = [from, to].map((address) =>
      address ? { address } : null,
    );
    reportSetting(this.#context.events.emit, { kind: 'clusterAddress', name: '', before, after });
  }

  /** After a rotation of the CA. */
  async renewCertificates(): Promise<void> {
    for (const ip of [...this.#context.settings.all('addressCertificate').keys()])
      await this.#provideCertificate(ip);
  }

  async #provideCertificate(ip: string): Promise<void> {
    const { settings, floatingAddress } = this.#context;
    const stored = settings.get('addressCertificate', ip);
    if (stored !== null && (await floatingAddress?.isCurrent?.(stored)) !== false) return;
    const certificate = await this.#certify(ip);
    if (certificate !== null) await settings.set('addressCertificate', certificate, ip);
  }

  /** On any bridge: which of them lead to the hosts is unknown. */
  #assertNoCardHas(ip: string): void {
    if (wantedAddress(this.#context)?.startsWith(`${ip}/`)) return;
    for (const view of this.#context.storage.vms()) {
      const card = view.spec.nics?.find(
        (nic) => isBridged(nic) && isWithin(nic.addresses ?? [], ip),
      );
      if (card === undefined) continue;
      throw new HoldfastError(
        'conflict',
        `${ip} is an address of ${card.name} of VM ${view.name}`,
        {
          hint: "Choose another address, or take this one out of the card's address filter.",
          subjects: [vmSubject(view)],
        },
      );
    }
  }

  async #assertUsable(address: string, ip: string): Promise<void> {
    const reports = await survey(this.#context, address);
    const hint = "Choose a free address in the hosts' subnet, with that subnet's prefix length.";
    const owner =
      reports.find(({ isOwnAddress }) => isOwnAddress)?.host ?? this.#context.memberAt(ip);
    if (owner !== undefined)
      throw badField('address', `${ip} is an address of the host ${owner}`, hint);
    const able = reports.find(({ device }) => device !== null);
    if (!able?.device) {
      const why = reports.slice(0, 3).map(({ host, problem }) => `${host}: ${problem}`);
      const text = `No host can hold ${address} (${why.join('; ')})`;
      throw badField('address', text, hint);
    }
    if (wantedAddress(this.#context) === address || reports.some((it) => it.isHolder)) return;
    const place = { address, device: able.device };
    const problem = await this.#network.ask(able.host, 'address.probe', place, askTimeoutMs);
    if (problem === null) return;
    throw new HoldfastError('conflict', `${able.host} cannot hold ${ip}: ${problem}`, { hint: '' });
  }

  async #certify(ip: string): Promise<AddressCertificate | null> {
    const holders = this.#context.caKeyHolders();
    if (holders === null) return null;
    for (const host of holders) {
      const asked = this.#network.ask(host, 'address.certify', { ip }, askTimeoutMs);
      const certificate = await asked.catch(() => null);
      if (certificate !== null) return certificate;
    }
    const text = `${ip} needs a certificate, but no host with the CA key has issued one`;
    throw new HoldfastError('unreachable', text, { hint: `Bring back ${holders.join(' or ')}.` });
  }

  async #dropCertificates(keptIp: string | null): Promise<void> {
    const { settings } = this.#context;
    for (const ip of [...settings.all('addressCertificate').keys()]) {
      if (ip !== keptIp) await settings.set('addressCertificate', null, ip);
    }
  }
}

function asAddressError(error: unknown): never {
  if (isError(error, 'name-in-use') || isError(error, 'unknown-vm')) throw changedMeanwhile();
  throw error;
}
