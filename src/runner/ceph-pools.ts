// This host's connections to the Ceph pools that the cluster settings define, and what its probes have found. A pool
// is probed as a whole, so the cost does not depend on the number of images. Only a kill waits for a probe: placement and
// admission read the last result. Without a storage, this does nothing and loads nothing.

import { HoldfastError } from '../model/errors.ts';
import { sameJson } from '../model/json.ts';
import { currentConf, monitorsToStore } from '../model/settings/followed-monitors.ts';
import type { ClusterSettings } from '../model/settings/settings.ts';
import type { MonitorMap } from '../model/storage/monitors.ts';
import { accessOf, type CephAccess, type StorageDefinition } from '../model/storage/storage.ts';
import {
  type ImageProblem,
  type ImagesByStorage,
  imageProblem,
  isNotProbed,
  notProbed,
  type PoolSurvey,
  problemText,
  type StorageProblem,
  type StorageState,
  type StorageStates,
} from '../model/storage-problem.ts';
import type { Environment } from '../peer/environment.ts';
import type { CephPort, ImageProvider, ProbeResult } from '../ports/disk-provider.ts';
import type { Job } from '../ports/jobs.ts';

const probeIntervalMs = 2000;
/** While there is a problem, VMs may be waiting for its end. */
const troubledProbeIntervalMs = 1000;
const probeTimeoutMs = 3000;
/** Every list of VMs that the host sends names these images. Beyond this number, more images count as affected. */
const maxNamedImages = 256;

const noLibrary: StorageProblem = {
  kind: 'missing-package',
  detail: 'librbd is not installed',
  package: 'librbd1',
};
const noDriver: StorageProblem = {
  kind: 'missing-package',
  detail: 'QEMU has no rbd driver',
  package: 'qemu-block-extra',
};

export interface CephPoolsOptions extends Pick<Environment, 'self' | 'jobs' | 'emit'> {
  /** A witness connects only on demand, and probes nothing. */
  readonly runsVms: boolean;
  readonly ceph: CephPort | undefined;
  readonly settings: Pick<
    ClusterSettings,
    'all' | 'get' | 'set' | 'versionOf' | 'onChange' | 'isDamaged'
  >;
  readonly hasRbdDriver: () => boolean;
  /** The images of all known VMs in this storage. */
  readonly imagesIn: (storage: string) => readonly string[];
}

interface Connection {
  readonly definition: StorageDefinition;
  readonly access: CephAccess;
  provider: ImageProvider | null;
  state: StorageState;
  probing: Promise<void> | null;
  /** The images for which the next probe must be a full one. */
  inFullFor?: readonly string[] | undefined;
  job?: Job;
  survey?: PoolSurvey;
}

export class CephPools {
  readonly #options: CephPoolsOptions;
  readonly #connections = new Map<string, Connection>();
  readonly #listeners: (() => void)[] = [];
  #states: StorageStates | undefined;
  #unsubscribe: (() => void) | null = null;

  constructor(options: CephPoolsOptions) {
    this.#options = options;
  }

  start(): void {
    this.#unsubscribe = this.#options.settings.onChange(() => this.#followSettings());
    this.#followSettings();
  }

  stop(): void {
    this.#unsubscribe?.();
    this.#unsubscribe = null;
    for (const connection of this.#connections.values()) disconnect(connection);
    this.#connections.clear();
  }

  /** The storage of new disks that name none; null: the built-in store. */
  defaultStorage(): string | null {
    const name = this.#options.settings.get('defaultStorage')?.name;
    return name !== undefined && this.#options.settings.get('storage', name) !== null ? name : null;
  }

  /** Whether the settings say that there is no such storage. Damaged settings say nothing. */
  isUndefined(name: string): boolean {
    const { settings } = this.#options;
    return settings.get('storage', name) === null && !settings.isDamaged();
  }

  /** Throws `unknown-storage`. */
  access(name: string): CephAccess {
    return { ...this.#connection(name).access };
  }

  /** The provider is shared: do not close it. Throws `unknown-storage` or `storage-refused`. */
  provider(name: string): ImageProvider {
    const { self, ceph } = this.#options;
    const connection = this.#connection(name);
    if (ceph === undefined) {
      const text = `${self} cannot use storage ${name}: ${problemText(noLibrary)}`;
      throw new HoldfastError('storage-refused', text);
    }
    connection.provider ??= ceph.connect(connection.access);
    return connection.provider;
  }

  /** The same object until something has changed. Undefined: there are no Ceph pools. */
  states(): StorageStates | undefined {
    return this.#states;
  }

  /** What kept this host from using one of the images at the last probe. */
  problemOf(images: ImagesByStorage | undefined): ImageProblem | null {
    return imageProblem(images, this.#states);
  }

  /** Probes now, or joins the probes that are under way. Never rejects. */
  async refresh(names: readonly string[]): Promise<void> {
    const connections = names.flatMap((name) => this.#connections.get(name) ?? []);
    if (this.#options.runsVms) await Promise.all(connections.map((one) => this.#probe(one)));
  }

  /** Like `problemOf`, but on the evidence of probes that begin after this call and ask every placement group of the images'
   * pools. An ordinary probe may miss a silent group for minutes, so no guest is killed on its word. Never rejects. */
  async probeInFull(images: ImagesByStorage): Promise<ImageProblem | null> {
    const probe = async ([name, names]: [string, readonly string[]]): Promise<void> => {
      const connection = this.#connections.get(name);
      if (connection === undefined || !this.#options.runsVms) return;
      connection.inFullFor = [...new Set([...(connection.inFullFor ?? []), ...names])];
      await connection.probing;
      if (this.#connections.get(name) === connection) await this.#probe(connection);
    };
    await Promise.all(Object.entries(images).map(probe));
    return this.problemOf(images);
  }

  /** Announces what `watchPools` has found. */
  surveyed(name: string, survey: PoolSurvey): void {
    const connection = this.#connections.get(name);
    if (connection === undefined || sameJson(survey, connection.survey ?? {})) return;
    if (Object.keys(survey).length === 0) delete connection.survey;
    else connection.survey = survey;
    this.#publish();
  }

  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  #connection(name: string): Connection {
    this.#followSettings(); // a setting that was just written may not have been announced yet
    const connection = this.#connections.get(name);
    if (connection !== undefined) return connection;
    throw new HoldfastError('unknown-storage', `There is no storage named ${name}`);
  }

  #followSettings(): void {
    if (this.#unsubscribe === null) return;
    const defined = this.#options.settings.all('storage');
    let hasChanged = false;
    for (const [name, connection] of this.#connections) {
      if (JSON.stringify(defined.get(name)) === JSON.stringify(connection.definition)) continue;
      disconnect(connection);
      this.#connections.delete(name);
      hasChanged = true;
    }
    const added: Connection[] = [];
    for (const [name, definition] of defined) {
      // A newer release may define other types.
      if (this.#connections.has(name) || definition.type !== 'ceph') continue;
      const idle = { provider: null, probing: null, state: { problem: notProbed } };
      const connection = { definition, access: this.#accessOf(name, definition), ...idle };
      this.#connections.set(name, connection);
      added.push(connection);
    }
    if (!this.#options.runsVms) return;
    if (hasChanged || added.length > 0) this.#publish();
    for (const connection of added) {
      const intervalMs = () =>
        connection.state.problem === null ? probeIntervalMs : troubledProbeIntervalMs;
      connection.job = this.#options.jobs.add('ceph-probes', {
        intervalMs,
        run: () => this.#probe(connection),
      });
      connection.job.start('now');
    }
  }

  /** Its `conf` follows the monitors, so that a provider need not be replaced when they are. */
  #accessOf(name: string, definition: StorageDefinition): CephAccess {
    const { settings } = this.#options;
    return {
      ...accessOf(name, definition),
      get conf() {
        return currentConf(settings, name, definition.conf);
      },
    };
  }

  async #followMonitors(name: string, map: MonitorMap): Promise<void> {
    const { settings } = this.#options;
    const next = monitorsToStore(settings, name, map);
    if (next !== null) await settings.set('storageMonitors', next, name);
  }

  #probe(connection: Connection): Promise<void> {
    connection.probing ??= this.#ask(connection).then((result) => {
      connection.probing = null;
      if (this.#connections.get(connection.access.name) !== connection) return;
      if (result.problem !== null) connection.job?.wake(troubledProbeIntervalMs);
      const { failures } = this.#options.jobs;
      const { name } = connection.access;
      const { monitors } = result;
      failures.contain('ceph-probes', name, () => this.#found(connection, result));
      if (monitors === undefined) return;
      void failures.contain(
        'ceph-monitors',
        name,
        () => this.#followMonitors(name, monitors),
        true,
      );
    });
    return connection.probing;
  }

  async #ask(connection: Connection): Promise<ProbeResult> {
    const { ceph, hasRbdDriver, imagesIn } = this.#options;
    const { inFullFor } = connection;
    connection.inFullFor = undefined;
    if (ceph === undefined) return { problem: noLibrary, unaffected: [] };
    try {
      connection.provider ??= ceph.connect(connection.access);
      const result = await connection.provider.probe(
        imagesIn(connection.access.name),
        probeTimeoutMs,
        inFullFor,
      );
      const lacksDriver = result.problem?.kind !== 'missing-package' && !hasRbdDriver();
      return lacksDriver ? { problem: noDriver, unaffected: [] } : result;
    } catch (error) {
      return { problem: { kind: 'unusable', detail: String(error) }, unaffected: [] };
    }
  }

  #found(connection: Connection, { problem, unaffected, affected }: ProbeResult): void {
    const { self, emit } = this.#options;
    const { name, pool } = connection.access;
    const before = connection.state.problem;
    const state: StorageState =
      problem === null
        ? { problem }
        : {
            problem:
              problem.kind === 'missing-package'
                ? problem
                : { ...problem, pool: problem.pool ?? pool },
            ...(unaffected.length === 0 ? {} : { unaffected: unaffected.slice(0, maxNamedImages) }),
            ...(affected === undefined || affected.length > maxNamedImages ? {} : { affected }),
          };
    if (JSON.stringify(state) === JSON.stringify(connection.state)) return;
    connection.state = state;
    const wasKind = before === null || isNotProbed(before) ? undefined : before.kind;
    if (state.problem !== null && state.problem.kind !== wasKind) {
      const text = `${self} cannot use storage ${name}: ${problemText(state.problem)}`;
      emit('storage.unavailable', text, undefined, { storage: name, kind: state.problem.kind });
    } else if (state.problem === null && wasKind !== undefined) {
      emit('storage.available', `${self} can use storage ${name} again`, undefined, {
        storage: name,
      });
    }
    this.#publish();
  }

  #publish(): void {
    const states = [...this.#connections].map(
      ([name, { state, survey }]) => [name, survey ? { ...state, survey } : state] as const,
    );
    this.#states = states.length === 0 ? undefined : Object.fromEntries(states);
    for (const listener of this.#listeners) listener();
  }
}

function disconnect({ job, provider }: Connection): void {
  job?.stop();
  void provider?.close();
}
