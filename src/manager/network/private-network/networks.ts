// Private networks as users see and edit them.

import { HoldfastError } from '../../../model/errors.ts';
import { action, advise } from '../../../model/facts/action.ts';
import { vmSubject } from '../../../model/facts/subject.ts';
import type { HostId } from '../../../model/ids.ts';
import { causeText } from '../../../model/network/guest-networks.ts';
import {
  isPrivateBridge,
  isTestBridge,
  lastingBridge,
  mayJoin,
  privateNetworkLimits,
  type StoredPrivateNetwork,
  vniOf,
} from '../../../model/network/private-networks.ts';
import { assertRoom } from '../../../model/settings/editor.ts';
import { unknownProject } from '../../../model/settings/projects.ts';
import { isBridged } from '../../../model/vm/nic.ts';
import { AnyNetwork } from '../../../peer/any-network.ts';
import type {
  PrivateNetworkDetail,
  PrivateNetworkReply,
  PrivateNetworkRequest,
  PrivateNetworkSaved,
} from '../../../schema/network/private-networks.ts';
import type { HostContext } from '../../context/host.ts';
import { refused } from '../../refused.ts';
import { severalNetworks, unknownNetwork, untilOffered } from '../cards/private-cards.ts';
import { LayoutFollower } from './layout.ts';
import type { PrivateNetworkMessages } from './messages.ts';

/** For each of two networks. A client gives up on a question after 5 s. */
const askTimeoutMs = 2000;

type HostState = PrivateNetworkDetail['hosts'][number];

export class PrivateNetworks {
  readonly #context: HostContext;
  readonly #layout: LayoutFollower;
  readonly #network: AnyNetwork<PrivateNetworkMessages>;

  constructor(context: HostContext) {
    this.#context = context;
    this.#layout = new LayoutFollower(context);
    this.#network = new AnyNetwork(context.peers);
    this.#network.serve('privateNetwork.problem', (bridge) => this.#layout.problemOf(bridge));
  }

  async list(): Promise<PrivateNetworkReply[]> {
    const { usage } = this.#layout;
    await usage.refresh();
    const defined = this.#context.settings.all('privateNetwork').keys();
    const key = ({ name, bridge }: PrivateNetworkReply): string => `${name} ${bridge}`;
    return [...new Set([...defined, ...usage.vms.keys()])]
      .map((bridge) => this.#shown(bridge))
      .sort((a, b) => (key(a) < key(b) ? -1 : 1));
  }

  /** By name or bridge. Looks only among those that `isVisible`, so that the others cannot change the answer. */
  async find(
    wanted: string,
    isVisible = (_: PrivateNetworkReply): boolean => true,
  ): Promise<PrivateNetworkReply> {
    const all = (await this.list()).filter(
      (one) => [one.name, one.bridge].includes(wanted) && isVisible(one),
    );
    const defined = all.filter(({ kind }) => kind === 'defined');
    const [found, other] = defined.length > 0 ? defined : all;
    if (found === undefined) throw unknownNetwork(wanted);
    if (other !== undefined) throw severalNetworks(wanted, [found.bridge, other.bridge]);
    return found;
  }

  isOpenTo(project: string, bridge: string): boolean {
    const { settings } = this.#context;
    const stored = settings.get('project', project);
    return stored !== null && mayJoin(stored, bridge, settings.get('privateNetwork', bridge));
  }

  async show(wanted: string): Promise<PrivateNetworkDetail> {
    const network = await this.find(wanted);
    return { ...network, hosts: await this.#hostsOf(network.bridge) };
  }

  /** With `bridge`, it defines an orphan. The reply comes when the hosts have the bridge, or have had time to make it. */
  async create(request: PrivateNetworkRequest): Promise<PrivateNetworkSaved> {
    const { settings, emit } = this.#context;
    const { bridge, written } = await settings.edit(async (set) => {
      await this.#caughtUp();
      const network = this.#checked(request);
      const key = request.bridge ?? this.#freeBridge();
      return { bridge: key, written: await set('privateNetwork', network, key) };
    });
    const { name } = request;
    const details = { network: name, bridge };
    emit('privateNetwork.created', `Private network ${name} was created`, undefined, details, []);
    await untilOffered(this.#context, [bridge]);
    return { ...this.#shown(bridge), hosts: await this.#hostsOf(bridge), ...written };
  }

  async remove(wanted: string): Promise<PrivateNetworkSaved> {
    const { settings, emit } = this.#context;
    const saved = await settings.edit(async (set) => {
      await this.#caughtUp();
      const network = await this.find(wanted);
      const [first, ...others] = network.vms;
      if (first !== undefined) {
        const more = others.length > 0 ? ` and ${others.length} more` : '';
        const text = `Private network ${network.name} is used by VM ${first.name}${more}`;
        const show = action('GET /v1/private-networks/:network', { network: network.bridge });
        throw new HoldfastError('conflict', text, {
          hint: advise`Remove their cards first. ${show} lists its VMs.`,
          subjects: [vmSubject(first)],
        });
      }
      return { ...network, hosts: [], ...(await set('privateNetwork', null, network.bridge)) };
    });
    const { name, bridge } = saved;
    const details = { network: name, bridge };
    emit('privateNetwork.removed', `Private network ${name} was removed`, undefined, details, []);
    return saved;
  }

  async #caughtUp(): Promise<void> {
    await this.#context.storage.caughtUp();
    await this.#layout.usage.refresh();
  }

  #checked({ name, project, bridge }: PrivateNetworkRequest): StoredPrivateNetwork {
    const { settings } = this.#context;
    const defined = settings.all('privateNetwork');
    const all = [...defined.values()];
    // It would catch the requests for the network with that bridge.
    if (isPrivateBridge(name)) throw refused('name', 'it must not look like the name of a bridge');
    if (all.some((one) => one.name === name)) {
      const text = `There is a private network named ${name} already`;
      throw new HoldfastError('name-in-use', text, { hint: 'Choose another name.', subjects: [] });
    }
    if (bridge !== undefined && (defined.has(bridge) || !this.#layout.usage.vms.has(bridge)))
      throw refused('bridge', `${bridge} is not the bridge of an orphaned network`);
    assertRoom(all.length, privateNetworkLimits.perCluster, 'private networks');
    if (project === undefined) return { name };
    const { id } = settings.get('project', project) ?? {};
    if (id === undefined) throw unknownProject(project);
    const own = all.filter((one) => one.project?.id === id);
    assertRoom(own.length, privateNetworkLimits.perProject, 'private networks', 'A project');
    return { name, project: { name: project, id } };
  }

  #freeBridge(): string {
    const { settings, random } = this.#context;
    const known = [...settings.all('privateNetwork').keys(), ...this.#layout.usage.vms.keys()];
    const taken = new Set(known.map(vniOf));
    for (;;) {
      const bridge = lastingBridge(random.id());
      if (!taken.has(vniOf(bridge))) return bridge;
    }
  }

  #shown(bridge: string): PrivateNetworkReply {
    const { settings, storage } = this.#context;
    const stored = settings.get('privateNetwork', bridge);
    const users = [...(this.#layout.usage.vms.get(bridge) ?? [])]
      .flatMap((vm) => storage.vm(vm) ?? [])
      .sort((a, b) => (a.name < b.name ? -1 : 1))
      .map(({ vm, name, spec, activeSpec }) => {
        const nics = [...(spec.nics ?? []), ...(activeSpec.nics ?? [])].filter(isBridged);
        return { vm, name, nics: nics.filter((nic) => nic.bridge === bridge) };
      });
    const { name: project = '', id } = stored?.project ?? {};
    const undefinedKind = isTestBridge(bridge) ? 'test' : 'orphan';
    return {
      name: stored?.name ?? users[0]?.nics[0]?.privateNetwork ?? bridge,
      bridge,
      kind: stored === null ? undefinedKind : 'defined',
      project: id !== undefined && settings.get('project', project)?.id === id ? project : null,
      vni: vniOf(bridge),
      vms: users.map(({ nics, ...vm }) => ({
        ...vm,
        cards: [...new Set(nics.map(({ name }) => name))],
      })),
    };
  }

  #hostsOf(bridge: string): Promise<HostState[]> {
    const { members, isWitness } = this.#context;
    const hosts = members().filter((host) => !isWitness(host));
    return Promise.all(hosts.sort().map((host) => this.#stateOn(host, bridge)));
  }

  async #stateOn(host: HostId, bridge: string): Promise<HostState> {
    const said = await this.#network
      .ask(host, 'privateNetwork.problem', bridge, askTimeoutMs)
      .catch(() => undefined);
    if (said === undefined) return { host, state: 'unknown', problem: 'it does not answer' };
    const { offer } = this.#context.ha.hosts().find((one) => one.host === host) ?? {};
    if (!offer?.bridges.includes(bridge))
      return { host, state: 'missing', problem: said ?? 'it has not created the bridge yet' };
    const fault = offer.networkFaults?.find((one) => one.bridge === bridge);
    const problem = said ?? (fault ? `its bridge ${causeText(fault)}` : null);
    return { host, state: problem === null ? 'ready' : 'faulty', problem };
  }
}
