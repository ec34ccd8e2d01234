// Keeps the rules of this host's guests in force: loads them in batches, takes over an earlier daemon's table, and restores
// the table when another program has changed it. See docs/internals/protocols/packet-filter.md.

import { batched } from '../../../model/primitives/mutex.ts';
import type { RuleCounts } from '../../../model/vm/port-rules.ts';
import type { Log } from '../../../ports/log.ts';
import { atOnce, inSlices, pacing } from '../../../ports/slices.ts';
import { listLinks } from '../links.ts';
import { Backstop } from './backstop.ts';
import { nextBatch } from './batches.ts';
import { connectionSet, pickupSet } from './firewall.ts';
import { KernelTable } from './kernel-table.ts';
import { closedPort, objectsOfPorts, type Port, sharedObjects } from './ports.ts';
import { families } from './syntax.ts';
import { contentOf, type TableContent } from './table.ts';

/** The ports of one guest that have rules. */
interface GuestPorts {
  readonly taps: readonly string[];
  readonly content: TableContent;
  /** To compare them. */
  readonly text: string;
  /** Set while the ports are closed because the table was lost: the rules that they get back. */
  readonly lost?: GuestPorts;
}

/** By the prefix of the guest's taps. */
type Guests = ReadonlyMap<string, GuestPorts>;

interface Request {
  readonly guest: string;
  readonly ports: GuestPorts;
  readonly newTaps: readonly string[];
  /** Absent: it restores lost rules. */
  readonly done?: PromiseWithResolvers<void>;
  /** What has been loaded ahead of it. */
  part?: TableContent | undefined;
  isSuspect?: boolean;
}

/** A request whose rules have no text yet. */
interface Unwritten extends Pick<Request, 'guest' | 'newTaps'> {
  readonly ports: readonly Port[];
  readonly text: string;
  readonly done: PromiseWithResolvers<void>;
}

const turns = { now: (): number => performance.now(), defer: setImmediate };
const watchMs = 50;
/** While no guest has rules, and after a failure. */
const idleWatchMs = 1000;

/** It uses all that any port may need. */
const samplePort: Port = {
  tap: 'sample',
  mac: '02:00:00:00:00:01',
  rules: {
    filter: 'ip',
    firewall: {
      in: 'drop',
      out: 'drop',
      rules: [{ direction: 'in', action: 'allow', counter: '0' }],
    },
  },
};

/** Why this host cannot enforce rules, or null. */
export function packetFilterProblem(table = new KernelTable('')): Promise<string | null> {
  return table.check(contentOf([...sharedObjects, ...atOnce(objectsOfPorts([samplePort]))])).then(
    () => null,
    (error: Error) => error.message,
  );
}

const sharedContent = contentOf(sharedObjects);

function tableOf(guests: Guests, requests: readonly Request[] = []): TableContent {
  const contents = [
    ...[...guests.values()].map(({ content }) => content),
    ...requests.flatMap(({ part }) => part ?? []),
  ];
  const table = new Map(contents.length === 0 ? [] : sharedContent);
  for (const content of contents) for (const [key, object] of content) table.set(key, object);
  return table;
}

function closed(taps: readonly string[]): GuestPorts {
  return { taps, content: contentOf(taps.flatMap(closedPort)), text: 'closed' };
}

function granting(before: Guests, requests: readonly Request[]): Guests {
  const guests = new Map(before);
  for (const { guest, ports } of requests) {
    if (ports.taps.length === 0) guests.delete(guest);
    else guests.set(guest, ports);
  }
  return guests;
}

/** The taps that have a firewall in this table. */
function withFirewall(content: TableContent): string[] {
  const suffix = connectionSet('', 'in', families[0]);
  return [...content.values()].flatMap(({ kind, name }) =>
    kind === 'set' && name.endsWith(suffix) ? name.slice(0, -suffix.length) : [],
  );
}

/** A port that gets new sets picks up its guest's connections, unless it can have none. */
function pickups(
  before: TableContent,
  after: TableContent,
  requests: readonly Request[],
): string[] {
  const newTaps = requests.flatMap((request) => request.newTaps);
  const known = new Set(withFirewall(before));
  return withFirewall(after)
    .filter((tap) => !known.has(tap))
    .flatMap((tap) => {
      const command = (verb: string): string => `${verb} element TABLE ${pickupSet} { "${tap}" }`;
      // An earlier guest may have left its entry.
      return [
        command('add'),
        command('delete'),
        ...(newTaps.includes(tap) ? [] : [command('add')]),
      ];
    });
}

export class PacketFilter {
  readonly #table: KernelTable;
  readonly #backstop: Backstop;
  readonly #log: Log;
  readonly #load = batched(() => this.#loadRequests());
  readonly #unwritten: Unwritten[] = [];
  #requests: Request[] = [];
  #guests: Guests = new Map();
  /** What the kernel has; `earlier`: whatever an earlier daemon has left; `lost`: it is not to be trusted. */
  #loaded: TableContent | 'earlier' | 'lost' = 'earlier';
  #recovery: Promise<unknown> = Promise.resolve();
  #isLoading = false;
  /** The guests that have said so before an earlier daemon's table was found. */
  readonly #withoutRules = new Set<string>();
  #restoreAtMs = 0;
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;
  #failure: string | null = null;
  #problem: string | null | undefined;

  constructor(runDir: string, log: Log) {
    this.#table = new KernelTable(runDir);
    this.#backstop = new Backstop(log);
    this.#log = log;
  }

  get isSupported(): boolean {
    return this.#problem === null;
  }

  /** Finds out whether the host supports it, unless that is known to be so. */
  async probe(): Promise<void> {
    if (this.isSupported) return;
    const problem = await packetFilterProblem(this.#table);
    if (problem !== null && problem !== this.#problem)
      this.#log.info(`this host offers no address filters and firewalls: ${problem}`);
    this.#problem = problem;
  }

  /** Changes nothing until `recovery` has named the ports of all running guests. Then the rules of the others go. */
  adopt(recovery: Promise<unknown>): void {
    this.#recovery = recovery.catch(() => undefined);
    void this.probe().then(() => (this.isSupported ? this.#load() : undefined));
  }

  /** Resolves when exactly these ports of the guest have rules. If it rejects, the guest keeps the rules that it had.
   * `newTaps` have passed no frame yet, and their guest has no connections. */
  async set(guest: string, ports: readonly Port[], newTaps: readonly string[] = []): Promise<void> {
    const text = JSON.stringify(ports);
    const waiting = [...this.#unwritten, ...this.#requests].some((one) => one.guest === guest);
    const isSame = text === (this.#guests.get(guest)?.text ?? '[]');
    if (ports.length === 0 && this.#loaded === 'earlier') this.#withoutRules.add(guest);
    if (isSame && !waiting && (ports.length === 0 || this.#isIntact())) return;
    const done = Promise.withResolvers<void>();
    this.#unwritten.push({ guest, ports, text, newTaps, done });
    void this.#load();
    await done.promise;
  }

  /** Stops watching the table, and leaves it in force. */
  close(): Promise<void> {
    this.#isClosed = true;
    return this.#backstop.close();
  }

  async counts(): Promise<RuleCounts> {
    return this.#guests.size === 0 ? {} : this.#table.counts();
  }

  #isIntact(): boolean {
    return typeof this.#loaded !== 'string' && !this.#isLoading && !this.#table.isTouched;
  }

  /** Never rejects. */
  async #loadRequests(): Promise<void> {
    await this.#recovery;
    this.#isLoading = true;
    try {
      if (this.#loaded === 'earlier') await this.#takeOver();
      if (performance.now() >= this.#restoreAtMs) this.#requestLost();
      do {
        await this.#writeRules();
        await this.#loadBatch(await this.#trustedTable());
      } while (this.#requests.length > 0);
    } catch (error) {
      this.#logFailure(error);
      for (const { done } of this.#requests.splice(0)) done?.reject(error);
    }
    this.#isLoading = false;
    this.#watch();
  }

  /** The text of one guest's rules can have megabytes, so it is written in slices. The requests keep their order. */
  async #writeRules(): Promise<void> {
    const pace = pacing(turns);
    for (const { ports, text, ...request } of [...this.#unwritten]) {
      await pace();
      try {
        const content = contentOf(await inSlices(turns, objectsOfPorts(ports)));
        const taps = ports.map(({ tap }) => tap);
        this.#requests.push({ ...request, ports: { taps, content, text } });
      } catch (error) {
        request.done.reject(error);
      }
      this.#unwritten.shift();
    }
  }

  /** Returns what the kernel has. If the table is lost, it closes all ports, which is quick however many rules they have. */
  async #trustedTable(): Promise<TableContent> {
    if (typeof this.#loaded !== 'string' && !this.#table.isTouched) return this.#loaded;
    this.#loaded = 'lost';
    const guests = [...this.#guests].map(([guest, ports]): [string, GuestPorts] => [
      guest,
      ports.text === 'closed' ? ports : { ...closed(ports.taps), lost: ports },
    ]);
    this.#guests = new Map(guests);
    for (const request of this.#requests) request.part = undefined;
    const table = tableOf(this.#guests);
    await this.#backstop.around(table, () => this.#table.replace(table));
    this.#requestLost();
    this.#loaded = table;
    return table;
  }

  /** Ahead of all other requests, so that none of those is undone. */
  #requestLost(): void {
    const lost = [...this.#guests].flatMap(([guest, { lost: ports }]): Request[] =>
      ports === undefined ? [] : [{ guest, ports, newTaps: [] }],
    );
    this.#requests = [...lost, ...this.#requests.filter(({ done }) => done !== undefined)];
  }

  async #loadBatch(before: TableContent): Promise<void> {
    const firsts = new Map(this.#requests.toReversed().map((one) => [one.guest, one]));
    const { loads, part } = nextBatch([...firsts.values()].reverse(), before);
    if (part !== undefined) for (const one of loads) one.part = part;
    const granted = part === undefined ? loads : [];
    const guests = granting(this.#guests, granted);
    const after = tableOf(
      guests,
      this.#requests.filter((one) => !granted.includes(one)),
    );
    const more = pickups(before, after, granted);
    try {
      await this.#backstop.around(after, async () => {
        if (before.size > 0 && after.size > 0) await this.#table.change(before, after, more);
        else if (before.size + after.size > 0) await this.#table.replace(after, more);
      });
    } catch (error) {
      if (loads.length === 0) throw error;
      this.#refuse(loads, error);
      return;
    }
    this.#commit(guests, after, granted);
  }

  #commit(guests: Guests, table: TableContent, granted: readonly Request[]): void {
    this.#guests = guests;
    this.#loaded = table;
    this.#requests = this.#requests.filter((one) => !granted.includes(one));
    for (const { done } of granted) done?.resolve();
    if (granted.some(({ done }) => done !== undefined)) this.#failure = null;
  }

  /** One guest's rules must not keep out those of the others, so a request is refused only when it has failed alone. */
  #refuse(failed: readonly Request[], error: unknown): void {
    this.#logFailure(error);
    const refused = failed.filter(({ isSuspect }) => isSuspect);
    for (const one of failed) Object.assign(one, { isSuspect: true, part: undefined });
    this.#requests = this.#requests.filter((one) => !refused.includes(one));
    for (const { done } of refused) done?.reject(error);
    this.#restoreAtMs = performance.now() + idleWatchMs;
  }

  #logFailure(error: unknown): void {
    const { message } = error as Error;
    if (message !== this.#failure) this.#log.warn(`cannot load the rules of guests: ${message}`);
    this.#failure = message;
  }

  /** Writes all rules anew in one transaction, which cuts no guest off. If it cannot, the table counts as lost. */
  async #takeOver(): Promise<void> {
    const found = await this.#findEarlier();
    await this.#writeRules();
    const requests = [...this.#requests];
    if (found.size === 0) {
      const open = requests.filter(({ ports, newTaps }) => ports.taps.length > newTaps.length);
      if (open.length === 0) return this.#commit(this.#guests, found, []);
      this.#log.warn("the guests' rules were missing from nftables; restoring them");
      this.#guests = new Map(open.map(({ guest, ports }) => [guest, closed(ports.taps)]));
      return;
    }
    const guests = granting(this.#guests, requests);
    const after = tableOf(guests);
    try {
      await this.#backstop.around(after, async () => {
        if (after.size === 0) await this.#table.replace(after);
        else await this.#table.takeOver(found, after, pickups(found, after, requests));
      });
      this.#commit(guests, after, requests);
    } catch (error) {
      this.#logFailure(error);
    }
  }

  /** A tap that had rules stays closed until its guest names new ones: the guest's launch record may be lost. */
  async #findEarlier(): Promise<TableContent> {
    const found = await this.#table.list();
    const chains = new Set([...found.values()].map(({ name }) => name));
    const links = found.size === 0 ? [] : await listLinks();
    const guests = new Map<string, GuestPorts>();
    for (const { name } of links.filter((link) => chains.has(`${link.name}_out`))) {
      const guest = name.replace(/\d+$/, '');
      if (this.#withoutRules.has(guest)) continue;
      guests.set(guest, closed([...(guests.get(guest)?.taps ?? []), name]));
    }
    this.#guests = guests;
    // If it cannot be taken over, it is replaced.
    this.#loaded = 'lost';
    return found;
  }

  #mayRestore(): boolean {
    const hasLost = [...this.#guests.values()].some(({ lost }) => lost !== undefined);
    return hasLost && performance.now() >= this.#restoreAtMs;
  }

  #watch(): void {
    clearTimeout(this.#timer);
    const isQuick = this.#guests.size > 0 && typeof this.#loaded !== 'string';
    const look = async (): Promise<void> => {
      if (this.#isClosed) return;
      if (!this.#isLoading && this.isSupported && !this.#isIntact()) {
        if (isQuick)
          this.#log.warn(
            "another program has changed the guests' rules in nftables; restoring them",
          );
        await this.#load();
      } else if (!this.#isLoading && this.#mayRestore()) await this.#load();
      this.#watch();
    };
    this.#timer = setTimeout(() => void look(), isQuick ? watchMs : idleWatchMs).unref();
  }
}
